#include "server/runtime/reload/config_source.h"

#include <gtest/gtest.h>

#include "tests/support/temp_folder.h"

namespace kvferry::runtime::config_source_test {
namespace {

TEST(ConfigSource, WithoutPathsLoadsItsModel) {
  const ConfigSource source{.model = make_store_model({})};
  const auto loaded = source.load();
  ASSERT_TRUE(loaded);
  EXPECT_EQ(loaded->model, source.model);
  EXPECT_FALSE(loaded->node.has_value());
}

TEST(ConfigSource, OverridesTakePrecedenceOverFiles) {
  const test::TempFolder folder;
  folder.write("a.yml",
               "kvferry:\n  workers: 2\n"
               "alpha:\n  listen: 127.0.0.1:1\n  servers:\n    - 127.0.0.1:2:1\n");
  ConfigSource source{.paths = {folder.file("a.yml")}};
  EXPECT_EQ(source.load().value().model.process.workers, 2U);
  source.apply_overrides = [](config::Model& model) { model.process.workers = 3; };
  EXPECT_EQ(source.load().value().model.process.workers, 3U);
}

TEST(ConfigSource, ReturnsTheProblemsOfABadFile) {
  const test::TempFolder folder;
  const auto loaded = ConfigSource{.paths = {folder.file("none.yml")}}.load();
  ASSERT_FALSE(loaded);
  EXPECT_TRUE(loaded.error().text().starts_with("the configuration cannot be used:\n"));
}

TEST(CheckReloadable, RefusesOnlyWhatNeedsARestart) {
  using Process = config::ProcessOptions;
  Process running;
  running.lua = config::LuaOptions{.files = {"a.lua"}};
  const auto allows = [&](void (*change)(Process&)) {
    Process next = running;
    change(next);
    return check_reloadable(running, next).has_value();
  };
  EXPECT_TRUE(allows([](Process& next) { next.log.level = base::LogLevel::Debug; }));
  EXPECT_TRUE(allows([](Process& next) { next.store.memory_bytes *= 2; }));
  EXPECT_FALSE(allows([](Process& next) { next.workers = 7; }));
  EXPECT_FALSE(allows([](Process& next) { next.log.file = "other"; }));
  EXPECT_FALSE(allows([](Process& next) { next.store.item_bytes_max *= 2; }));
  EXPECT_FALSE(allows([](Process& next) { next.lua.reset(); }));
  EXPECT_FALSE(allows([](Process& next) { next.lua = config::LuaOptions{.files = {"b.lua"}}; }));
}

}  // namespace
}  // namespace kvferry::runtime::config_source_test

#include "server/runtime/stores/shared_store.h"

#include <filesystem>
#include <memory>

#include <gtest/gtest.h>

#include "tests/support/temp_folder.h"

namespace kvferry::runtime::shared_store_test {
namespace {

class WarmStart : public testing::Test {
 protected:
  WarmStart() { options_.snapshot = folder_.file("snapshot"); }

  std::unique_ptr<SharedStore> make() {
    return std::make_unique<SharedStore>(
        SharedStore::Setup{.options = options_,
                           .workers = 1,
                           .budget = budget_,
                           .watch = watch_,
                           .log = *log_,
                           .is_interrupted = [this] { return is_interrupted_; }});
  }

  const test::TempFolder folder_;
  config::StoreOptions options_;
  base::MemoryBudget budget_{0};
  watch::Hub watch_{&base::WallTime::clock::now};
  std::unique_ptr<base::Log> log_ = base::Log::open({}).value();
  bool is_interrupted_ = false;
};

TEST_F(WarmStart, ItemsSurviveARestart) {
  const auto first = make();
  first->items().store(store::Key("a"), store::StoreOptions{}, "1", first->clock().now());
  ASSERT_TRUE(first->save_snapshot());
  const auto second = make();
  ASSERT_TRUE(second->load_snapshot());
  EXPECT_EQ(second->items().snapshot().curr_items, 1U);
}

TEST_F(WarmStart, ABadSnapshotIsAnErrorUnlessTheStoreMayStartEmpty) {
  folder_.write("snapshot", "this is not a snapshot");
  EXPECT_FALSE(make()->load_snapshot());
  options_.on_bad_snapshot = config::OnBadSnapshot::StartEmpty;
  EXPECT_TRUE(make()->load_snapshot());
  is_interrupted_ = true;
  EXPECT_FALSE(make()->load_snapshot());
}

TEST_F(WarmStart, AReloadMayMoveTheSnapshot) {
  const auto store = make();
  options_.snapshot = folder_.file("moved");
  store->configure(options_);
  ASSERT_TRUE(store->save_snapshot());
  EXPECT_TRUE(std::filesystem::exists(folder_.file("moved")));
}

}  // namespace
}  // namespace kvferry::runtime::shared_store_test

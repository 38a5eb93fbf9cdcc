#include "config/pools/redis_command_reader.h"

#include <string>

#include <gtest/gtest.h>

#include "config/loader.h"
#include "config/writer.h"

namespace kvferry::config::redis_command_reader_test {
namespace {

using redis::CommandDefinition;
using redis::Merge;
using redis::Routing;

Loaded load_pool(const std::string& lines) {
  return load_text("t.yml", "a:\n  protocol: redis\n  listen: h:1\n  servers: [h:1]\n" + lines);
}

CommandDefinition read(const std::string& entry) {
  const Loaded loaded = load_pool("  commands: {X.Y: " + entry + "}\n");
  EXPECT_TRUE(loaded.model) << loaded.text();
  return loaded.model ? loaded.model->pools[0].redis_clients.commands.at(0) : CommandDefinition{};
}

TEST(RedisCommandReader, ReadsWhatACommandIs) {
  const CommandDefinition one = read("{first: 2}");
  EXPECT_EQ(one.name, "x.y");
  EXPECT_EQ(one.routing, Routing::SingleKey);
  EXPECT_EQ(one.keys.at(0), redis::keys_in_range(2, 2, 1));
  EXPECT_EQ(one.flags, redis::kWrite);
  const CommandDefinition several = read("{last: -1, step: 2, arity: -3, readonly: true}");
  EXPECT_EQ(several.routing, Routing::SameSlotKeys);
  EXPECT_EQ(several.keys.at(0), redis::keys_in_range(1, -1, 2));
  EXPECT_EQ(several.arity, -3);
  EXPECT_EQ(several.flags, redis::kReadonly);
  EXPECT_EQ(read("{count_at: 2}").keys.at(0), redis::keys_counted_by(2));
  const CommandDefinition none = read("{first: 0}");
  EXPECT_EQ(none.routing, Routing::Keyless);
  EXPECT_TRUE(none.keys.empty());
  const CommandDefinition split = read("{last: -1, class: multi-key-split, merge: sum}");
  EXPECT_EQ(split.routing, Routing::SplitKeys);
  EXPECT_EQ(split.merge, Merge::Sum);
  const CommandDefinition all = read("{class: broadcast, merge: concatenated}");
  EXPECT_EQ(all.routing, Routing::Broadcast);
  EXPECT_TRUE(all.keys.empty());
  EXPECT_EQ(read("{class: refused}").routing, Routing::Refused);
  EXPECT_EQ(read("{class: blocked}").routing, Routing::Blocked);
}

TEST(RedisCommandReader, SaysWhatMakesNoSense) {
  const struct {
    const char* entry;
    const char* message;
  } table[] = {
      {"{first: 3, last: 2}", "'last' must not be less than 'first'"},
      {"{first: 0, class: single-key}", "its class needs keys"},
      {"{class: multi-key-split, merge: sum}", "a split command must have only keys"},
      {"{last: -1, class: multi-key-split}", "'merge' must be sum"},
      {"{last: -1, class: multi-key-split, merge: concatenated}", "'merge' must be sum"},
      {"{class: broadcast}", "a broadcast command needs 'merge'"},
      {"{class: broadcast, merge: keyed-array}", "a broadcast command needs 'merge'"},
      {"1", "command 'x.y' must be a mapping of keys"},
      {"{frist: 1}", "did you mean 'first'?"},
  };
  for (const auto& row : table) {
    const Loaded loaded = load_pool("  commands: {x.y: " + std::string(row.entry) + "}\n");
    EXPECT_FALSE(loaded.model) << row.entry;
    EXPECT_NE(loaded.text().find(row.message), std::string::npos) << loaded.text();
  }
  EXPECT_NE(load_pool("  commands: {get: {first: 1}}\n").text().find("'get' is known"),
            std::string::npos);
  EXPECT_NE(load_pool("  commands: {\"a b\": {first: 1}}\n").text().find("cannot be the name"),
            std::string::npos);
}

TEST(RedisCommandReader, ReadsWhatIsEmulated) {
  const Loaded loaded = load_pool("  emulate: {server: valkey, version: 6.2.14}\n");
  ASSERT_TRUE(loaded.model) << loaded.text();
  EXPECT_EQ(loaded.model->pools[0].redis_clients.server_name, "valkey");
  EXPECT_EQ(loaded.model->pools[0].redis_clients.server_version, "6.2.14");
  EXPECT_FALSE(load_pool("  emulate: {version: seven}\n").model);
}

TEST(RedisCommandReader, WritesWhatItReadsBack) {
  for (const char* entry :
       {"{first: 2}", "{last: -1, step: 2, arity: -3, readonly: true}", "{count_at: 2}",
        "{first: 0}", "{last: -1, class: multi-key-split, merge: keyed-array}",
        "{class: broadcast, merge: first-success}", "{class: refused}", "{first: 2, last: 3}"}) {
    const CommandDefinition first = read(entry);
    const YamlValue written =
        Writer(YamlForm::Everything, Secrets::Hidden).flow_mapping(command_keys(), first);
    EXPECT_EQ(read(written.text), first) << written.text;
  }
}

TEST(RedisCommandReader, IsForRedisPoolsOnly) {
  const Loaded loaded = load_text(
      "t.yml", "a:\n  listen: h:1\n  servers: [\"h:1:1\"]\n  split_batch: 3\n  max_args: 100\n");
  EXPECT_EQ(loaded.problems.size(), 2U);
  EXPECT_EQ(loaded.problems.at(0).code, "E-missing");
}

}  // namespace
}  // namespace kvferry::config::redis_command_reader_test

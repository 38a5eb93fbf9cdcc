#include "config/keys/key_table.h"

#include <set>
#include <string>

#include <gtest/gtest.h>

#include "config/loader.h"
#include "config/pools/topology_rules.h"

namespace kvferry::config::key_table_test {
namespace {

std::string pool_text(std::string_view dialect, std::string_view extra) {
  return "a:\n  dialect: " + std::string(dialect) +
         "\n  listen: 127.0.0.1:1\n  servers:\n    - 10.0.0.1:11211:1\n" + std::string(extra);
}

/// Returns a pool to which a line with `key` may be added.
std::string pool_for(std::string_view key, std::string_view dialect) {
  if (key.starts_with("durable")) {
    return "a:\n  dialect: " + std::string(dialect) +
           "\n  listen: 127.0.0.1:1\n  protocol: store\n  durable: /data\n";
  }
  return pool_text(dialect, key == "redis" || key == "protocol" ? "" : "  redis: true\n");
}

std::string line_of(std::string_view key, std::string_view value) {
  return "  " + std::string(key) + ": " + std::string(value) + "\n";
}

/// The other keys need a pool with a topology; topology_rules_test.cc covers them.
bool suits_fixed_pool(const KeyInfo& info) {
  return applies_to_topology(info.scope, backend::TopologyKind::Fixed);
}

Model model_of(const std::string& text) {
  Loaded loaded = load_text("t.yml", text);
  EXPECT_TRUE(loaded.model) << text << loaded.text();
  return loaded.model.value_or(Model{});
}

/// The documented default, written out, changes nothing.
TEST(KeyTable, DefaultsOfPoolsAreWhatTheTableSays) {
  for (const Key<PoolDraft>& key : pool_keys()) {
    const KeyInfo& info = key.info;
    if (info.default_text.empty() || !suits_fixed_pool(info)) {
      continue;
    }
    const std::string ours = pool_for(info.name, "kvferry");
    EXPECT_EQ(model_of(ours + line_of(info.name, info.default_text)), model_of(ours)) << info.name;
    const std::string nutcracker = pool_for(info.name, "nutcracker");
    const std::string_view other =
        info.nutcracker_default_text.empty() ? info.default_text : info.nutcracker_default_text;
    EXPECT_EQ(model_of(nutcracker + line_of(info.name, other)), model_of(nutcracker)) << info.name;
  }
}

template <typename Target>
void expect_process_defaults(std::span<const Key<Target>> keys, const std::string& head,
                             const std::string& indent, const Model& plain) {
  for (const Key<Target>& key : keys) {
    if (!key.info.default_text.empty()) {
      EXPECT_EQ(model_of(head + indent + std::string(key.info.name) + ": " +
                         std::string(key.info.default_text) + "\n"),
                plain)
          << key.info.name;
    }
  }
}

TEST(KeyTable, DefaultsOfTheProcessAreWhatTheTableSays) {
  const Model plain = model_of("kvferry: {}\n");
  expect_process_defaults(process_keys(), "kvferry:\n", "  ", plain);
  expect_process_defaults(log_keys(), "kvferry:\n  log:\n", "    ", plain);
  expect_process_defaults(store_keys(), "kvferry:\n  store:\n", "    ", plain);
}

/// Both ends of a range are accepted, and one step beyond is not.
TEST(KeyTable, RangesOfNumbersHoldAtBothEnds) {
  for (const Key<PoolDraft>& key : pool_keys()) {
    if (key.info.type != ValueType::Int) {
      continue;
    }
    const auto code = [&key](std::int64_t value) {
      const Loaded loaded = load_text("t.yml", pool_for(key.info.name, "kvferry") +
                                                   line_of(key.info.name, std::to_string(value)));
      return loaded.model ? "" : loaded.problems.at(0).code;
    };
    EXPECT_EQ(code(key.info.least), "") << key.info.name;
    EXPECT_EQ(code(key.info.most), "") << key.info.name;
    EXPECT_EQ(code(key.info.least - 1), "E-range") << key.info.name;
    EXPECT_EQ(code(key.info.most + 1), "E-range") << key.info.name;
  }
}

TEST(KeyTable, EveryChoiceIsAccepted) {
  for (const Key<PoolDraft>& key : pool_keys()) {
    for (const std::string_view choice : key.info.choices) {
      if (key.info.name == "dialect" || key.info.name == "read" || !suits_fixed_pool(key.info) ||
          choice == "store" || choice == "pool" || choice == "redis_sentinel" || choice == "ch3" ||
          choice == "mcrouter_crc32" || choice == "refuse") {
        continue;  // These change which other keys must be there.
      }
      const std::string text = pool_for(key.info.name, "nutcracker") +
                               (key.info.name.starts_with("durable") ? "" : "  cache: true\n") +
                               line_of(key.info.name, choice);
      EXPECT_TRUE(load_text("t.yml", text).model) << text;
    }
  }
}

TEST(KeyTable, NoNameIsThereTwice) {
  std::set<std::string_view> names;
  for (const Key<PoolDraft>& key : pool_keys()) {
    EXPECT_TRUE(names.insert(key.info.name).second) << key.info.name;
    EXPECT_FALSE(key.info.doc.empty()) << key.info.name;
  }
  for (const ReservedKey& key : reserved_pool_keys()) {
    EXPECT_TRUE(names.insert(key.name).second) << key.name;
  }
}

TEST(KeyTable, EveryReservedKeyGetsAClearAnswer) {
  for (const ReservedKey& key : reserved_pool_keys()) {
    const Loaded loaded =
        load_text("t.yml", pool_text("nutcracker", "  " + std::string(key.name) + ": 1\n"));
    ASSERT_FALSE(loaded.model) << key.name;
    EXPECT_EQ(loaded.problems.at(0).code,
              key.dialect == Dialect::Dynomite ? "E-dialect" : "E-unsupported")
        << key.name;
  }
}

}  // namespace
}  // namespace kvferry::config::key_table_test

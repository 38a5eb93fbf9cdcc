// These tables name the flags, categories and routing rules, as COMMAND INFO, ACL rules and
// commands.csv spell them.
//
// Source:    COMMAND INFO and ACL CAT of Redis 8.8.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

namespace kvferry::redis {

/// Element n names bit n of Command::flags.
inline constexpr std::array<std::string_view, 20> kFlagNames{"write",
                                                             "readonly",
                                                             "denyoom",
                                                             "admin",
                                                             "pubsub",
                                                             "noscript",
                                                             "blocking",
                                                             "loading",
                                                             "stale",
                                                             "skip_monitor",
                                                             "skip_slowlog",
                                                             "asking",
                                                             "fast",
                                                             "no_auth",
                                                             "sentinel",
                                                             "no_mandatory_keys",
                                                             "no_async_loading",
                                                             "no_multi",
                                                             "movablekeys",
                                                             "allow_busy"};
/// Element n names bit n of Command::categories. Clients write an @ before the name. The categories
/// from "bloom" on belong to the modules of Redis 8, so only learned commands have them.
inline constexpr std::array<std::string_view, 30> kCategoryNames{
    "keyspace",  "read",       "write",       "set",       "sortedset",   "list",
    "hash",      "string",     "array",       "bitmap",    "hyperloglog", "geo",
    "stream",    "pubsub",     "admin",       "fast",      "slow",        "blocking",
    "dangerous", "connection", "transaction", "scripting", "bloom",       "cms",
    "cuckoo",    "json",       "search",      "tdigest",   "timeseries",  "topk"};
/// Element n names bit n of KeySpec::access.
inline constexpr std::array<std::string_view, 11> kAccessNames{
    "RO",     "RW",     "OW",      "RM",         "access",        "update",
    "insert", "delete", "not_key", "incomplete", "variable_flags"};
/// In the order of Routing.
inline constexpr std::array<std::string_view, 9> kRoutingNames{
    "single-key",  "multi-key-split", "multi-key-same-slot",
    "keyless-any", "broadcast",       "local",
    "session",     "blocked",         "refused"};
/// In the order of Merge.
inline constexpr std::array<std::string_view, 14> kMergeNames{
    "one",          "local",         "sum",           "minimum",      "all-ok",
    "first-of-all", "first-success", "keyed-array",   "concatenated", "union",
    "sum-by-name",  "logical-and",   "first-running", "cursor"};
/// In the order of Retry.
inline constexpr std::array<std::string_view, 3> kRetryNames{"no", "read", "idempotent"};
/// In the order of InMulti.
inline constexpr std::array<std::string_view, 6> kInMultiNames{"queued", "refused",  "ends",
                                                               "nested", "no-watch", "no-effect"};

/// In the order of KeyRule.
inline constexpr std::array<std::string_view, 10> kKeyRuleNames{
    "-", "one", "specs", "set", "bitfield", "sort", "geo-store", "streams", "script", "migrate"};

/// Returns the index of `name` in `names`, or nothing if it is absent.
constexpr std::optional<std::size_t> find_name(std::span<const std::string_view> names,
                                               std::string_view name) noexcept {
  for (std::size_t at = 0; at < names.size(); ++at) {
    if (names[at] == name) {
      return at;
    }
  }
  return std::nullopt;
}

/// Returns the bit of a category, or 0 if there is none. `name` is in lower case and has no @.
constexpr std::uint32_t category_bit(std::string_view name) noexcept {
  const std::optional<std::size_t> at = find_name(kCategoryNames, name);
  return at ? std::uint32_t{1} << *at : 0;
}

}  // namespace kvferry::redis

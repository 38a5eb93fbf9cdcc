// Command describes a command of Redis or Valkey: its name, its arity, the positions of its keys,
// and how the proxy treats it. Most of the program includes this header, so the ids and the traits
// are named in command_ids.h and command_traits.h.
//
// Source:    commands.csv, from which the build generates the table.
// Lifetime:  Commands live as long as the process.
// Threads:   Any thread may read them.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

namespace kvferry::redis {

/// Where a proxy sends a command.
enum class Routing : std::uint8_t {
  SingleKey,     // To the shard of its key.
  SplitKeys,     // One part to each shard that has some of its keys; the replies are merged.
  SameSlotKeys,  // To the one shard that must hold all its keys.
  Keyless,       // To any one shard.
  Broadcast,     // To all shards; the replies are merged.
  Local,         // Answered by the proxy.
  Session,       // Changes the session's state: transactions and subscriptions.
  Blocked,       // Blocks at the shard of its keys.
  Refused,       // Never forwarded.
};

/// How the replies of several shards are merged.
enum class Merge : std::uint8_t {
  One,           // The only reply is forwarded.
  Local,         // The proxy makes the reply.
  Sum,           // Integers are added.
  Minimum,       // The smallest of the integers.
  AllOk,         // OK if every part returns OK.
  FirstOfAll,    // The first reply, if every part succeeded.
  FirstSuccess,  // The first reply that is not an error.
  KeyedArray,    // Elements are put in the order of their keys.
  Concatenated,  // Arrays are concatenated.
  Union,         // Arrays are concatenated without duplicates.
  SumByName,     // Integers with the same name are added.
  LogicalAnd,    // Arrays of 0 and 1 are combined by position.
  FirstRunning,  // The first reply that reports a running script.
  Cursor,        // The shards are scanned one at a time.
};

/// Whether a command may be resent when it is unknown whether it has run.
enum class Retry : std::uint8_t { No, Read, Idempotent };

/// How a command is handled between MULTI and EXEC.
enum class InMulti : std::uint8_t {
  Queued,
  Refused,   // An error, and the transaction fails.
  Ends,      // EXEC, DISCARD.
  Nested,    // MULTI: an error, but the transaction continues.
  NoWatch,   // WATCH: an error, but the transaction continues.
  NoEffect,  // UNWATCH.
};

/// Where the keys of a command are.
enum class KeyRule : std::uint8_t {
  None,
  One,       // One key at a fixed position.
  Specs,     // Given by key_specs.
  Set,       // One key, whose access depends on the GET option.
  Bitfield,  // One key, whose access depends on the operations.
  Sort,      // Its key, and what STORE names.
  GeoStore,  // Its key, and what STORE and STOREDIST name.
  Streams,   // The first half of the arguments after STREAMS.
  Script,    // Given by key_specs, with special errors for a wrong key count.
  Migrate,   // Its key, or those after KEYS.
};

/// Flags as COMMAND shows them, in that order (kFlagNames).
enum CommandFlag : std::uint32_t {
  kWrite = 1U << 0,
  kReadonly = 1U << 1,
  kDenyOom = 1U << 2,
  kAdmin = 1U << 3,
  kPubSub = 1U << 4,
  kNoScript = 1U << 5,
  kBlocking = 1U << 6,
  kLoading = 1U << 7,
  kStale = 1U << 8,
  kSkipMonitor = 1U << 9,
  kSkipSlowlog = 1U << 10,
  kAsking = 1U << 11,
  kFast = 1U << 12,
  kNoAuth = 1U << 13,
  kSentinel = 1U << 14,
  kNoMandatoryKeys = 1U << 15,
  kNoAsyncLoading = 1U << 16,
  kNoMulti = 1U << 17,
  kMovableKeys = 1U << 18,
  kAllowBusy = 1U << 19,
};

/// A command's index in the table.
using CommandId = std::uint16_t;

struct KeySpec;
enum class Trait : std::uint8_t;
enum class ReplyMatch : std::uint8_t;

constexpr std::uint32_t trait_bit(Trait trait) noexcept {
  return std::uint32_t{1} << static_cast<unsigned>(trait);
}

struct Command {
  std::string_view name;  // Lower case; "client|list" for a subcommand.
  CommandId id = 0;
  /// The number of arguments, including the name and the subcommand. A negative number is a
  /// minimum, and 0 accepts any count.
  std::int16_t arity = 0;
  std::uint32_t flags = 0;       // CommandFlag
  std::uint32_t categories = 0;  // Bits; kCategoryNames has their names.
  // COMMAND shows these legacy key positions. Routing uses find_keys().
  std::int16_t first_key = 0;
  std::int16_t last_key = 0;
  std::int16_t key_step = 0;
  std::uint8_t value_at = 0;  // Index of the string value that the request carries, or 0.
  ReplyMatch compare{};
  std::uint32_t traits = 0;              // Tested by has().
  std::span<const KeySpec> key_specs{};  // As COMMAND shows them; find_keys() uses key_rule.
  Routing routing = Routing::SingleKey;
  Merge merge = Merge::One;
  Retry retry = Retry::No;
  InMulti in_multi = InMulti::Queued;
  KeyRule key_rule = KeyRule::None;
  std::uint8_t sole_key = 0;  // Index of the command's only key, or 0.
  bool may_ask_replica = false;
  bool is_gated = false;                     // Only for administrators.
  std::span<const CommandId> subcommands{};  // Empty unless this is a container.

  bool has(Trait trait) const noexcept { return (traits & trait_bit(trait)) != 0; }
  bool is_write() const noexcept { return (flags & kWrite) != 0; }
  bool is_container() const noexcept { return !subcommands.empty(); }
};

// What routing needs is in the first 64 bytes.
static_assert(sizeof(Command) <= 80);

}  // namespace kvferry::redis

// find_keys() locates the keys of a request, and reports how the command accesses each of them.
//
// It finds the keys that redis-server 7.0 touches when it runs the command. That server's COMMAND
// GETKEYS differs if a value looks like an option name; command_replies_test.cc has the cases. A
// destination that is named twice (GEORADIUS ... STORE a STORE b) counts twice, although only the
// last one is written.
//
// Units:     A place is the index of an argument. The command's name has index 0.
// Threads:   A KeyPlaces object is not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "core/protocol/redis_commands/command.h"

namespace kvferry::redis {

/// KeyPlaces keeps memory for this many keys from one request to the next.
inline constexpr std::size_t kKeysKept = 256;

struct KeyPlace {
  std::uint32_t index = 0;
  std::uint16_t access = 0;  // KeyAccess (key_spec.h).

  friend bool operator==(const KeyPlace&, const KeyPlace&) = default;
};

/// Holds the keys of one request, in the order of COMMAND GETKEYS. It can be reused.
class KeyPlaces {
 public:
  void clear();
  void add(std::size_t index, std::uint16_t access) {
    places_.push_back({.index = static_cast<std::uint32_t>(index), .access = access});
  }
  std::span<const KeyPlace> all() const noexcept { return places_; }
  std::size_t size() const noexcept { return places_.size(); }
  bool is_empty() const noexcept { return places_.empty(); }

 private:
  std::vector<KeyPlace> places_;
};

enum class KeyOutcome : std::uint8_t {
  Found,          // All keys were found; there may be none.
  Refused,        // The server will reject the request before it touches a key, so any shard
                  // can produce the error.
  BadCount,       // A script's key count is not a number.
  CountTooLarge,  // A script's key count exceeds its arguments.
  CountNegative,  // A script's key count is negative.
  NotHere,        // A key may be in the part of the request that has not arrived.
};

/// Replaces `out` with the keys of a request, in time linear in its arguments. The request must
/// satisfy has_good_count(). It has `arg_count` arguments, of which `args` have arrived. After a
/// failure, `out` holds the keys that were found before it.
KeyOutcome find_keys(const Command& command, std::span<const std::string_view> args,
                     std::uint32_t arg_count, KeyPlaces& out);
inline KeyOutcome find_keys(const Command& command, std::span<const std::string_view> args,
                            KeyPlaces& out) {
  return find_keys(command, args, static_cast<std::uint32_t>(args.size()), out);
}

/// Returns the KeyAccess bits for a command with a sole_key, taking its options into account.
std::uint16_t sole_key_access(const Command& command, std::span<const std::string_view> args,
                              std::uint32_t arg_count) noexcept;

/// Describes the patterns of SORT and SORT_RO. A pattern forms key names from the sorted elements,
/// so those keys can be on any shard.
struct SortPatterns {
  bool has_by = false;   // BY with a '*' in it.
  bool has_get = false;  // GET of anything but '#'.
  bool has_any_get = false;
};
/// `args` must be all arguments of a SORT or SORT_RO, including its name.
SortPatterns find_sort_patterns(std::span<const std::string_view> args) noexcept;

}  // namespace kvferry::redis

// The errors with which our own stores refuse what Redis would accept, and one reply of their own.
//
// Such an error can reach a client through a script, a ring's log or another process, which carry
// only its bytes. The stores and the listeners therefore share these definitions.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace kvferry::redis {

inline constexpr std::string_view kOnlyFirstDatabaseError =
    "ERR kvferry: a ring has only database 0 until it has logs and a store is open; "
    "see `kvferry ring status`";

/// The reply to OBJECT ENCODING for an item to which a memcached client has given flags.
inline constexpr std::string_view kFlaggedEncoding = "memcached-flags";

struct StoreRefusal {
  enum class Kind : std::uint8_t { Database, KeyLength, DataType };

  Kind kind = Kind::Database;
  std::string_view command{};  // Only with DataType: the missing command's name in the table.
};

/// Returns the error for a command of Redis that a store of strings lacks.
std::string missing_command_error(std::span<const std::string_view> args);
/// Recognizes these errors, and those of store_keys.h for a key's length, in the error `reply`.
std::optional<StoreRefusal> store_refusal_in(std::string_view reply);

}  // namespace kvferry::redis

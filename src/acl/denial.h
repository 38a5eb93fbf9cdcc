// Denial: what a user may not do, and how it is told.
//
// Source:    redis-server 7.0: errors that begin with NOPERM, ACL DRYRUN.
// Threads:   plain values, pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kvferry::acl {

struct Denial {
  /// In the order in which they count when several sets of rules deny a request: the last one comes
  /// nearest to allowing it.
  enum class Kind : std::uint8_t { None, Command, Database, Key, Channel, SortBy, SortGet };

  Kind kind = Kind::None;
  std::uint32_t argument = 0;  // The key, channel or database: its place in the request.

  explicit operator bool() const noexcept { return kind != Kind::None; }
  friend bool operator==(const Denial&, const Denial&) = default;
};

/// The error for a client: "NOPERM this user ...". `command` is its full name, "client|list".
std::string denial_error(Denial::Kind kind, std::string_view command);
/// What ACL DRYRUN says; `object` is the command, key or channel.
std::string dry_run_text(Denial::Kind kind, std::string_view object);
/// What ACL LOG calls it: command, database, key or channel.
std::string_view denial_reason(Denial::Kind kind) noexcept;

}  // namespace kvferry::acl

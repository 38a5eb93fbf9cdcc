// Denial is the result of an ACL check. These pure functions give its texts.
//
// Source:    The NOPERM errors and ACL DRYRUN of redis-server 7.0.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kvferry::acl {

struct Denial {
  /// If several selectors deny a request, the latest kind in this list is reported, because that
  /// selector came closest to allowing it.
  enum class Kind : std::uint8_t { None, Command, Database, Key, Channel, SortBy, SortGet };

  Kind kind = Kind::None;
  std::uint32_t argument = 0;  // Index of the denied key, channel or database argument.

  explicit operator bool() const noexcept { return kind != Kind::None; }
  friend bool operator==(const Denial&, const Denial&) = default;
};

/// Returns the client's error. `command` is the full name, such as "client|list".
std::string denial_error(Denial::Kind kind, std::string_view command);
/// Returns the reply of ACL DRYRUN. `object` is the command, key or channel.
std::string dry_run_text(Denial::Kind kind, std::string_view object);
/// Returns the reason that ACL LOG shows: command, database, key or channel.
std::string_view denial_reason(Denial::Kind kind) noexcept;

}  // namespace kvferry::acl

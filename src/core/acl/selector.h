// Selector is one set of ACL rules for commands, keys, channels and databases. A user has a root
// selector, and may have more in parentheses. One selector must allow the whole request.
//
//   ~pattern  %R~pattern  %W~pattern  allkeys  resetkeys      keys: both, to read, to write
//   &pattern  allchannels  resetchannels                      channels
//   +command  -command  +@category  ...                       command_rules.h
//   alldbs  resetdbs  db=0,3                                  database_rules.h
//
// Source:    ACL SETUSER of redis-server 7.0.
// Threads:   It is a plain value. Checks do not allocate.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/acl/command_rules.h"
#include "core/acl/database_rules.h"
#include "core/acl/denial.h"
#include "core/acl/rule_error.h"
#include "core/acl/rule_list.h"
#include "core/protocol/redis_commands/command.h"
#include "core/protocol/redis_commands/key_places.h"

namespace kvferry::acl {

/// The parts of a request that an ACL check needs.
/// It only refers to them, so they must stay valid until the check has returned.
struct AccessRequest {
  const redis::Command& command;
  std::span<const std::string_view> args;  // Starts with the name. Incomplete if streamed.
  const redis::KeyPlaces& keys;            // The result of find_keys().
  std::uint32_t database = 0;              // The client's selected database.
};

/// These bits are the permissions for the keys that match a pattern.
inline constexpr std::uint8_t kReadKeys = 1;
inline constexpr std::uint8_t kWriteKeys = 2;
inline constexpr std::uint8_t kUseKeys = kReadKeys | kWriteKeys;

/// Returns the permissions that `access`, a set of redis::KeyAccess, needs. A command that only
/// checks a key's existence, size or type needs none in particular, so either allows it.
std::uint8_t rights_for(std::uint16_t access) noexcept;

class Selector {
 public:
  /// Nothing is allowed at first.
  Selector() = default;
  static Selector everything();

  /// Applies a rule for commands, keys, channels or databases. An error changes nothing.
  RuleError apply(std::string_view rule);

  /// Whether every command is allowed on every key, channel and database.
  bool has_everything() const noexcept {
    return commands_.has_all() && has_all_keys_ && has_all_channels_ && databases_.has_all();
  }
  Denial check(const AccessRequest& ask) const noexcept;
  /// Whether keys that are not named in the request may be read.
  bool may_read_all_keys() const noexcept;
  /// A subscription pattern is allowed only if it literally equals a rule's pattern.
  bool may_use_channel(std::string_view channel, bool is_pattern) const noexcept;
  /// Returns the patterns of the keys to which all of `rights` are granted.
  std::vector<std::string_view> key_patterns(std::uint8_t rights) const;
  std::vector<std::string_view> channel_patterns() const;
  const CommandRules& commands() const noexcept { return commands_; }
  const DatabaseRules& databases() const noexcept { return databases_; }

  // These return the fields of ACL GETUSER.
  std::string commands_text() const;
  std::string keys_text() const;
  std::string channels_text() const;
  /// Appends the rules as ACL LIST shows them, such as "~a* resetchannels -@all +get".
  void append_to(std::string& text) const;

  friend bool operator==(const Selector&, const Selector&) = default;

 private:
  RuleError add_keys(std::string_view pattern, std::uint8_t rights);
  RuleError add_keys_by_right(std::string_view rule);
  RuleError add_channels(std::string_view pattern);
  bool may_use_key(std::string_view key, std::uint16_t access) const noexcept;
  Denial check_channels(const AccessRequest& ask) const noexcept;

  CommandRules commands_;
  DatabaseRules databases_;
  RuleList<std::uint8_t> keys_;  // The rights for each pattern.
  RuleList<> channels_;
  bool has_all_keys_ = false;  // For reads and writes. keys_ is then empty.
  bool has_all_channels_ = false;
};

}  // namespace kvferry::acl

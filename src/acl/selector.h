// Selector: one set of rules about commands, keys and channels. A user has one, and maybe further
// ones in parentheses; a request needs one of them that allows all of it.
//
//   ~pattern  %R~pattern  %W~pattern  allkeys  resetkeys      keys: both, to read, to write
//   &pattern  allchannels  resetchannels                      channels
//   +command  -command  +@category  ...                       command_rules.h
//   alldbs  resetdbs  db=0,3                                  database_rules.h
//
// Source:    redis-server 7.0: ACL SETUSER.
// Threads:   plain values. Checks allocate nothing.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "acl/command_rules.h"
#include "acl/database_rules.h"
#include "acl/denial.h"
#include "acl/rule_error.h"
#include "protocol/redis_commands/command.h"
#include "protocol/redis_commands/key_places.h"

namespace kvferry::acl {

/// A request as rules look at it.
struct Ask {
  const redis::Command& command;
  std::span<const std::string_view> args;  // The name first. All of them, unless one is streamed.
  const redis::KeyPlaces& keys;            // Of the request, as find_keys() tells them.
  std::uint32_t database = 0;              // The one that the client has selected.
};

/// What may be done with the keys that fit a pattern; bits.
inline constexpr std::uint8_t kReadKeys = 1;
inline constexpr std::uint8_t kWriteKeys = 2;
inline constexpr std::uint8_t kUseKeys = kReadKeys | kWriteKeys;

class Selector {
 public:
  /// Nothing is allowed at first.
  Selector() = default;
  static Selector everything();

  /// Takes a rule that is about no user. After an error nothing has changed.
  RuleError apply(std::string_view rule);

  /// Every command on every key, channel and database.
  bool has_everything() const noexcept {
    return commands_.has_all() && has_all_keys_ && has_all_channels_ && databases_.has_all();
  }
  Denial check(const Ask& ask) const noexcept;
  /// Whether keys that are not named in the request may be read.
  bool may_read_all_keys() const noexcept;
  /// A pattern that is subscribed to must be one of the rules, letter by letter.
  bool may_use_channel(std::string_view channel, bool is_pattern) const noexcept;
  const CommandRules& commands() const noexcept { return commands_; }
  const DatabaseRules& databases() const noexcept { return databases_; }

  // As ACL GETUSER shows them.
  std::string commands_text() const;
  std::string keys_text() const;
  std::string channels_text() const;
  /// As ACL LIST does: "~a* resetchannels -@all +get".
  void append_to(std::string& text) const;

  friend bool operator==(const Selector&, const Selector&) = default;

 private:
  struct KeyPattern {
    std::string text;
    std::uint8_t rights;
    friend bool operator==(const KeyPattern&, const KeyPattern&) = default;
  };

  RuleError add_keys(std::string_view pattern, std::uint8_t rights);
  RuleError add_keys_by_right(std::string_view rule);
  RuleError add_channels(std::string_view pattern);
  bool may_use_key(std::string_view key, std::uint16_t access) const noexcept;
  Denial check_channels(const Ask& ask) const noexcept;

  CommandRules commands_;
  DatabaseRules databases_;
  std::vector<KeyPattern> keys_;
  std::vector<std::string> channels_;
  bool has_all_keys_ = false;  // Read and written; keys_ is empty.
  bool has_all_channels_ = false;
};

}  // namespace kvferry::acl

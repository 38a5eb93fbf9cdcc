// RuleError says why an ACL rule is invalid.
//
// Source:    The errors of ACL SETUSER in redis-server 7.0, except for kvferry's own rules.
#pragma once

#include <cstdint>
#include <string_view>

namespace kvferry::acl {

enum class RuleError : std::uint8_t {
  None,
  Syntax,
  UnknownCommand,  // Or category.
  FirstArgumentOfSubcommand,
  KeysAfterAll,      // A key pattern follows "~*".
  ChannelsAfterAll,  // A channel pattern follows "&*".
  BadHash,
  NoSuchPassword,
  // These concern kvferry's own rules.
  BadRole,
  BadNumber,
};

/// Returns the message for `error`, without an error code such as "ERR".
constexpr std::string_view rule_error_text(RuleError error) noexcept {
  switch (error) {
    case RuleError::None:
      return {};
    case RuleError::Syntax:
      return "Syntax error";
    case RuleError::UnknownCommand:
      return "Unknown command or category name in ACL";
    case RuleError::FirstArgumentOfSubcommand:
      return "Allowing first-arg of a subcommand is not supported";
    case RuleError::KeysAfterAll:
      return "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does "
             "not have any effect. Try 'resetkeys' to start with an empty list of patterns";
    case RuleError::ChannelsAfterAll:
      return "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and "
             "does not have any effect. Try 'resetchannels' to start with an empty list of "
             "channels";
    case RuleError::BadHash:
      return "The password hash must be exactly 64 characters and contain only lowercase "
             "hexadecimal characters";
    case RuleError::NoSuchPassword:
      return "The password you are trying to remove from the user does not exist";
    case RuleError::BadRole:
      return "kvferry: the role must be read, write or admin";
    case RuleError::BadNumber:
      return "kvferry: a number from 0 to 1000000000 is expected";
  }
  return {};
}

}  // namespace kvferry::acl

// What tests of users share: rules written as on a command line.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "core/acl/rule_words.h"
#include "core/acl/user.h"
#include "core/base/text.h"
#include "core/protocol/redis_commands/command_table.h"

namespace kvferry::acl::test {

/// Applies the rules of `line`, which are all good; those in parentheses as one.
inline User user_of(std::string_view line, std::string name = "u") {
  User user{std::move(name)};
  std::vector<std::string> rules;
  EXPECT_EQ(join_selectors(base::split_words(line), rules), "") << line;
  for (const std::string& rule : rules) {
    EXPECT_EQ(user.apply(rule), RuleError::None) << rule << " of " << line;
  }
  return user;
}

/// What `user` is denied of a request.
inline Denial check(const User& user, std::string_view request) {
  const std::vector<std::string_view> args = base::split_words(request);
  const redis::Command& command = *redis::resolve(args).command;
  redis::KeyPlaces keys;
  redis::find_keys(command, args, keys);
  return user.check({.command = command, .args = args, .keys = keys});
}

}  // namespace kvferry::acl::test

// UserList holds all ACL users by name, and reads and writes the format of ACL files:
//
//   user default off
//   user app on #9f86... ~app:* &* +@all -@dangerous
//
// The list always has a default user. Unless it is configured, that user needs no password and has
// all permissions, as in Redis.
//
// Source:    The aclfile and ACL LIST of redis-server 7.0.
// Threads:   A published list is immutable.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/acl/rule_error.h"
#include "core/acl/user.h"

namespace kvferry::acl {

/// Describes an invalid line of an ACL file.
struct ListProblem {
  enum class Kind : std::uint8_t {
    NotAUser,      // It does not begin with "user" and a name.
    Twice,         // `word` is the name of a user that an earlier line has.
    OpenSelector,  // `word` begins with a parenthesis that is not closed.
    Rule,          // `word` is an invalid rule, and `error` gives the reason.
  };
  Kind kind = Kind::NotAUser;
  std::uint32_t line = 0;  // From 1.
  std::string user{};      // The line's user, or empty if it is unknown.
  std::string word{};
  RuleError error = RuleError::None;
};

/// Whether `name` can be written to an ACL file.
bool is_good_user_name(std::string_view name) noexcept;

class UserList {
 public:
  /// Creates a list with only the unconfigured default user.
  UserList();

  /// Parses a whole file. It continues after an invalid line, so that it appends all problems.
  static UserList read(std::string_view text, std::vector<ListProblem>& problems);

  /// Returns null if there is no such user. Names are case-sensitive.
  UserPtr find(std::string_view name) const noexcept;
  const UserPtr& default_user() const noexcept { return default_; }
  /// Returns the users, sorted by name. The span is valid until the list changes.
  std::span<const UserPtr> all() const noexcept { return users_; }
  /// Whether the default user has been configured.
  bool has_own_default() const noexcept { return has_own_default_; }

  /// Adds `user`, or replaces the user with the same name.
  void put(UserPtr user);
  /// Returns false if there is no such user. The default user is never removed.
  bool remove(std::string_view name);

  /// Returns one line per user, in the format that read() accepts.
  std::string text() const;

 private:
  std::vector<UserPtr> users_;  // Sorted by name.
  UserPtr default_;             // Also in users_.
  bool has_own_default_ = false;
};

/// Makes a UserList from lines, which may name the users in any order.
class UserListReader {
 public:
  /// Parses one "user NAME RULE...", and appends at most one problem, with the number `line`. Blank
  /// lines and lines that start with # are skipped.
  void read_line(std::string_view text, std::uint32_t line, std::vector<ListProblem>& problems);
  UserList list() const;

 private:
  std::map<std::string, UserPtr, std::less<>> users_;
};

/// Returns the user's line of an ACL file, without a line end.
std::string user_line(const User& user);

}  // namespace kvferry::acl

// UserList: all users, by name; and the form that they have in files.
//
//   user default off
//   user app on #9f86... ~app:* &* +@all -@dangerous
//
// There is always a default user: where none is given, it needs no password and may do everything,
// as on a server.
//
// Source:    redis-server 7.0: aclfile, ACL LIST.
// Errors:    ListProblem: line and rule; nothing throws.
// Threads:   plain values; published lists are immutable.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "acl/rule_error.h"
#include "acl/user.h"

namespace kvferry::acl {

/// What is wrong with a line of a file.
struct ListProblem {
  enum class Kind : std::uint8_t {
    NotAUser,      // It does not begin with "user" and a name.
    Twice,         // `word` is the name of a user that an earlier line has.
    OpenSelector,  // `word` begins with a parenthesis that is not closed.
    Rule,          // `word` is a rule that cannot be used, and `error` says why.
  };
  Kind kind = Kind::NotAUser;
  std::uint32_t line = 0;  // From 1.
  std::string user{};      // Whose rule it is; empty while that is not known.
  std::string word{};
  RuleError error = RuleError::None;
};

/// Whether `name` can stand in a file.
bool is_good_user_name(std::string_view name) noexcept;

class UserList {
 public:
  /// The open default user alone.
  UserList();

  /// Reads one "user NAME RULE..."; `line` is for problems, of which at most one is added. Blank
  /// lines and lines that start with # are skipped.
  void read_line(std::string_view text, std::uint32_t line, std::vector<ListProblem>& problems);
  /// Reads a file. What has no problem is taken, so that all problems are found at once.
  static UserList read(std::string_view text, std::vector<ListProblem>& problems);

  /// Null when there is none of this name. Names are sorted, and told apart by their letters' case.
  UserPtr find(std::string_view name) const noexcept;
  const UserPtr& default_user() const noexcept { return default_; }
  std::span<const UserPtr> all() const noexcept { return users_; }
  /// Whether anybody said something about the default user.
  bool has_own_default() const noexcept { return has_own_default_; }

  /// Adds `user`, or puts it in the place of the one of its name.
  void put(UserPtr user);
  /// False: there was none. The default user stays.
  bool remove(std::string_view name);

  /// One line a user, as read() takes it.
  std::string text() const;

 private:
  std::vector<UserPtr> users_;  // Sorted by name.
  UserPtr default_;             // Of users_.
  bool has_own_default_ = false;
};

/// "user app on ...", without a line end.
std::string user_line(const User& user);

}  // namespace kvferry::acl

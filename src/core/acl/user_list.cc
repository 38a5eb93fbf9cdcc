#include "core/acl/user_list.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>

#include "core/acl/rule_words.h"
#include "core/base/text.h"
#include "core/protocol/resp/words.h"

namespace kvferry::acl {
namespace {

constexpr std::string_view kUserWord = "user";

/// Returns the index at which the user `name` is, or would be inserted.
std::size_t place_of(std::span<const UserPtr> users, std::string_view name) noexcept {
  const auto name_of = [](const UserPtr& user) { return std::string_view(user->name()); };
  return static_cast<std::size_t>(std::ranges::lower_bound(users, name, {}, name_of) -
                                  users.begin());
}

}  // namespace

bool is_good_user_name(std::string_view name) noexcept {
  return !name.empty() && !has_blank(name);
}

UserList::UserList() {
  put(std::make_shared<const User>(User::open_default()));
  has_own_default_ = false;
}

void UserListReader::read_line(std::string_view text, std::uint32_t line,
                               std::vector<ListProblem>& problems) {
  const std::vector<std::string_view> words = base::split_words(base::trim(text));
  if (words.empty() || words[0].starts_with('#')) {
    return;
  }
  std::string_view name;
  const auto fail = [&](ListProblem::Kind kind, std::string_view word, RuleError error) {
    problems.push_back({.kind = kind,
                        .line = line,
                        .user = std::string(name),
                        .word = std::string(word),
                        .error = error});
  };
  if (words.size() < 2 || !resp::is_word(words[0], kUserWord) || !is_good_user_name(words[1])) {
    fail(ListProblem::Kind::NotAUser, words[0], RuleError::None);
    return;
  }
  name = words[1];
  if (users_.contains(name)) {
    fail(ListProblem::Kind::Twice, name, RuleError::None);
    return;
  }
  std::vector<std::string> rules;
  if (!join_selectors(std::span(words).subspan(2), rules).empty()) {
    fail(ListProblem::Kind::OpenSelector, rules.back(), RuleError::None);
    return;
  }
  User user{std::string(name)};
  for (const std::string& rule : rules) {
    if (const RuleError error = user.apply(rule); error != RuleError::None) {
      fail(ListProblem::Kind::Rule, rule, error);
      return;
    }
  }
  users_.emplace(name, std::make_shared<const User>(std::move(user)));
}

UserList UserListReader::list() const {
  // In the order of their names, each user moves at most the default user aside.
  UserList list;
  for (const auto& [name, user] : users_) {
    list.put(user);
  }
  return list;
}

UserList UserList::read(std::string_view text, std::vector<ListProblem>& problems) {
  UserListReader reader;
  for (std::uint32_t line = 1; !text.empty(); ++line) {
    const std::string_view one = text.substr(0, text.find('\n'));
    reader.read_line(one, line, problems);
    text.remove_prefix(std::min(one.size() + 1, text.size()));
  }
  return reader.list();
}

UserPtr UserList::find(std::string_view name) const noexcept {
  const std::size_t at = place_of(users_, name);
  return at < users_.size() && users_[at]->name() == name ? users_[at] : nullptr;
}

void UserList::put(UserPtr user) {
  if (user->name() == kDefaultName) {
    default_ = user;
    has_own_default_ = true;
  }
  const std::size_t at = place_of(users_, user->name());
  if (at < users_.size() && users_[at]->name() == user->name()) {
    users_[at] = std::move(user);
  } else {
    users_.insert(users_.begin() + static_cast<std::ptrdiff_t>(at), std::move(user));
  }
}

bool UserList::remove(std::string_view name) {
  return name != kDefaultName &&
         std::erase_if(users_, [name](const UserPtr& user) { return user->name() == name; }) != 0;
}

std::string user_line(const User& user) {
  return std::string(kUserWord)
      .append(" ")
      .append(user.name())
      .append(" ")
      .append(user.rules_text());
}

std::string UserList::text() const {
  std::string text;
  for (const UserPtr& user : users_) {
    text.append(user_line(*user)).append("\n");
  }
  return text;
}

}  // namespace kvferry::acl

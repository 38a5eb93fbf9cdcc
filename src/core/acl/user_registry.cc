#include "core/acl/user_registry.h"

#include <utility>

namespace kvferry::acl {

UserRegistry::UserRegistry() : users_(std::make_shared<const UserList>()) {}

std::shared_ptr<const UserList> UserRegistry::users() const {
  const std::lock_guard lock(mutex_);
  return users_;
}

void UserRegistry::publish(UserList next) {
  users_ = std::make_shared<const UserList>(std::move(next));
  generation_.fetch_add(1, std::memory_order_release);
}

RuleError UserRegistry::change(std::string_view name, const std::vector<std::string>& rules,
                               std::string& bad_rule) {
  const std::lock_guard lock(mutex_);
  const UserPtr before = users_->find(name);
  User user = before == nullptr ? User{std::string(name)} : *before;
  for (const std::string& rule : rules) {
    if (const RuleError error = user.apply(rule); error != RuleError::None) {
      bad_rule = rule;
      return error;
    }
  }
  UserList next = *users_;
  next.put(std::make_shared<const User>(std::move(user)));
  publish(std::move(next));
  is_changed_ = true;
  return RuleError::None;
}

std::size_t UserRegistry::remove(const std::vector<std::string_view>& names) {
  const std::lock_guard lock(mutex_);
  UserList next = *users_;
  std::size_t count = 0;
  for (const std::string_view name : names) {
    count += next.remove(name) ? 1U : 0U;
  }
  if (count != 0) {
    publish(std::move(next));
    is_changed_ = true;
  }
  return count;
}

bool UserRegistry::replace(UserList users) {
  const std::lock_guard lock(mutex_);
  for (const UserPtr& before : users_->all()) {
    if (const UserPtr user = users.find(before->name())) {
      User same = *user;
      same.take_over_meter(*before);
      users.put(std::make_shared<const User>(std::move(same)));
    }
  }
  publish(std::move(users));
  return std::exchange(is_changed_, false);
}

}  // namespace kvferry::acl

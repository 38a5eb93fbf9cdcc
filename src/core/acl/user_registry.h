// UserRegistry publishes the ACL users to all workers as immutable lists.
//
// Each change creates a new list. A client keeps its User and the generation at which it fetched
// it, so one comparison per request shows that nothing has changed.
//
// Threads:   It is thread-safe. Logins and ACL commands take its lock, and other requests do not.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "core/acl/denial_log.h"
#include "core/acl/user_list.h"

namespace kvferry::acl {

class UserRegistry {
 public:
  UserRegistry();

  /// The generation increases with each change, and is never 0.
  std::uint64_t generation() const noexcept { return generation_.load(std::memory_order_acquire); }
  /// Returns the current list, which later changes do not affect.
  std::shared_ptr<const UserList> users() const;

  /// Applies `rules` to the user `name`, creating it if necessary. If a rule is invalid, none is
  /// applied, and `bad_rule` receives that rule.
  RuleError change(std::string_view name, const std::vector<std::string>& rules,
                   std::string& bad_rule);
  /// Returns the number of users that were removed.
  std::size_t remove(const std::vector<std::string_view>& names);
  /// Replaces all users. Returns true if this discards the results of change() or remove().
  bool replace(UserList users);

  DenialLog& denials() noexcept { return denials_; }

 private:
  /// Makes `next` the current list. The caller must hold the lock.
  void publish(UserList next);

  mutable std::mutex mutex_;
  std::shared_ptr<const UserList> users_;
  std::atomic<std::uint64_t> generation_{1};
  bool is_changed_ = false;  // Since replace().
  DenialLog denials_;
};

}  // namespace kvferry::acl

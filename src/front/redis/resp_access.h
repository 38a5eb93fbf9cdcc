// RespAccess: which user a client of Redis is, kept up to date with the list of users.
//
//   login --> user_ --is free of checks--> one comparison a request, until the list changes
//
// Lifetime:  the registry outlives it. It is one of the clients that its user's meter counts.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <utility>

#include "acl/user_registry.h"

namespace kvferry::front {

class RespAccess {
 public:
  explicit RespAccess(const acl::UserRegistry& registry) : registry_(registry) { reset(); }
  RespAccess(const RespAccess&) = delete;
  RespAccess& operator=(const RespAccess&) = delete;
  ~RespAccess() { leave(); }

  /// Nobody has changed any user since the client was found to be free of checks.
  bool is_free() const noexcept { return registry_.generation() == free_at_; }
  /// `is_free` holds until the list of users changes; call it in the turn of renew().
  void set_free(bool is_free) noexcept { free_at_ = is_free ? seen_at_ : 0; }

  const acl::User& user() const noexcept { return *user_; }
  /// Grows whenever user() becomes another one or gets other rules.
  std::uint64_t changes() const noexcept { return changes_; }
  bool has_logged_in() const noexcept { return is_counted_; }
  /// Returns false if the user has been deleted, even if its name is in use again.
  bool is_user_present() const {
    const acl::UserPtr now = registry_.users()->find(user_->name());
    return now != nullptr && &now->meter() == &user_->meter();
  }

  /// The client has logged in. False: as many others have as may.
  bool become(const acl::UserPtr& user) {
    if (!user->meter().try_enter(user->additions().clients_max)) {
      return false;
    }
    take(user);
    is_counted_ = true;
    return true;
  }
  /// Back to the default user, as which nobody is counted.
  void reset() { take(registry_.users()->default_user()); }
  /// Takes over what has become of the user. False: it is gone.
  bool renew() {
    const std::uint64_t generation = registry_.generation();
    if (generation == seen_at_) {
      return true;
    }
    const acl::UserPtr now = registry_.users()->find(user_->name());
    if (now == nullptr || &now->meter() != &user_->meter()) {
      return false;  // One that has come since under the same name is another user.
    }
    changes_ += now == user_ ? 0 : 1;
    user_ = now;
    seen_at_ = generation;
    free_at_ = 0;
    return true;
  }

 private:
  void take(acl::UserPtr user) {
    leave();
    user_ = std::move(user);
    ++changes_;
    seen_at_ = free_at_ = 0;
  }
  void leave() noexcept {
    if (std::exchange(is_counted_, false)) {
      user_->meter().leave();
    }
  }

  const acl::UserRegistry& registry_;
  acl::UserPtr user_;
  std::uint64_t seen_at_ = 0;  // When user_ was looked at; 0: not since it was taken.
  std::uint64_t free_at_ = 0;  // The generation in which no check is needed; 0: none.
  std::uint64_t changes_ = 0;
  bool is_counted_ = false;
};

}  // namespace kvferry::front

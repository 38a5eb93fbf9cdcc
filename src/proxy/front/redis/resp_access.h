// RespAccess holds the ACL user of one Redis client, and follows changes to that user.
//
// A client that needs no permission checks is marked "free". Its requests then cost one comparison,
// until any user changes.
//
// Lifetime:  The registry must outlive it. After a login it counts against the user's client limit.
// Threads:   It is used on one worker.
#pragma once

#include <cstdint>
#include <utility>

#include "core/acl/user_registry.h"

namespace kvferry::front {

class RespAccess {
 public:
  explicit RespAccess(const acl::UserRegistry& registry) : registry_(registry) { reset(); }
  RespAccess(const RespAccess&) = delete;
  RespAccess& operator=(const RespAccess&) = delete;
  ~RespAccess() { leave(); }

  /// Returns true if the client was marked free and no user has changed since.
  bool is_free() const noexcept { return registry_.generation() == free_at_; }
  /// Sets the mark. Call it in the same event-loop iteration as renew().
  void set_free(bool is_free) noexcept { free_at_ = is_free ? seen_at_ : 0; }

  /// The reference is valid until the next become(), reset() or renew().
  const acl::User& user() const noexcept { return *user_; }
  /// Returns a number that increases whenever user() or its rules change.
  std::uint64_t changes() const noexcept { return changes_; }
  bool has_logged_in() const noexcept { return is_counted_; }
  /// Returns false if the user has been deleted, even if its name is in use again.
  bool is_user_present() const {
    const acl::UserPtr now = registry_.users()->find(user_->name());
    return now != nullptr && &now->meter() == &user_->meter();
  }

  /// Logs in as `user`. Returns false if the user has reached its client limit.
  bool become(const acl::UserPtr& user) {
    if (!user->meter().try_enter(user->additions().clients_max)) {
      return false;
    }
    take(user);
    is_counted_ = true;
    return true;
  }
  /// Returns to the default user, without counting against its client limit.
  void reset() { take(registry_.users()->default_user()); }
  /// Loads the user's current rules. Returns false if the user has been deleted.
  bool renew() {
    const std::uint64_t generation = registry_.generation();
    if (generation == seen_at_) {
      return true;
    }
    const acl::UserPtr now = registry_.users()->find(user_->name());
    if (now == nullptr || &now->meter() != &user_->meter()) {
      return false;  // A new user with the same name is a different user.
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
  std::uint64_t seen_at_ = 0;  // The generation in which user_ was last loaded, or 0.
  std::uint64_t free_at_ = 0;  // The generation in which no check is needed, or 0.
  std::uint64_t changes_ = 0;
  bool is_counted_ = false;
};

}  // namespace kvferry::front

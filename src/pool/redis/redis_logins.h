// RedisLogins: the users of a pool whose servers judge who its clients are (auth_mode:
// passthrough), as one worker has them.
//
//   AUTH of a client --one connection for all of them--> a server --OK--> open() --> RedisLogin
//
// Limits:    max_user_lanes users have connections at a time: at the limit the one that was not
// used
//            for the longest gives its place up, unless all are busy. Those that nobody has used
//            for kUserRestAfter are closed.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "call/redis_logins.h"
#include "pool/pool_context.h"
#include "pool/redis/redis_login.h"
#include "pool/snapshot.h"

namespace kvferry::pool {

/// Connections of a user that were unused for so long are closed.
inline constexpr base::Millis kUserRestAfter{60000};
/// Longer names and passwords are wrong without asking: a server closes the connection on them.
inline constexpr std::size_t kLoginBytesMax = 16384;

class RedisLogins final : public call::RedisLogins {
 public:
  using Stats = std::vector<std::shared_ptr<backend::BackendStats>>;

  /// `stats` are the counters of the pool's backends.
  RedisLogins(const PoolContext& context, std::shared_ptr<const PoolSnapshot> base, Stats stats);
  RedisLogins(const RedisLogins&) = delete;
  RedisLogins& operator=(const RedisLogins&) = delete;
  ~RedisLogins();

  // call::RedisLogins
  void authenticate(call::Call& call, std::string_view user, std::string_view password) override;
  void judge_nobody(call::Call& call) override;
  call::RedisLoginPtr open(std::string_view user, std::string_view password) override;

  /// The pool is this now.
  void follow(std::shared_ptr<const PoolSnapshot> base, Stats stats);
  /// All logins end: the pool is removed, or judges them no longer.
  void retire();
  void shut();
  bool is_drained() const;
  /// Call about once a second, after the pool's backends have done the same.
  void keep_house();
  /// Users that have connections now.
  std::size_t open_count() const;

  // For RedisLogin.
  /// Whether one more user may have connections; makes place where it can.
  bool make_room();
  std::string full_line() const;
  void on_refused() { count(RedisEvent::LoginLost); }

 private:
  using Logins = std::vector<std::shared_ptr<RedisLogin>>;

  std::shared_ptr<RedisLogin> make(std::string_view user, std::string_view password);
  void ask(const std::shared_ptr<RedisLogin>& login, call::Call& call, std::string_view bytes);
  template <typename Use>
  void for_each(Use use) const;
  void count(RedisEvent event) {
    if (base_->redis != nullptr) {
      base_->redis->counts.add(event);
    }
  }

  PoolContext context_;
  std::shared_ptr<const PoolSnapshot> base_;
  Stats stats_;
  std::shared_ptr<RedisLogin> nobody_;  // Clients that have not logged in.
  std::shared_ptr<RedisLogin> judge_;   // Its connection is whoever was judged last.
  Logins logins_;
  Logins ended_;  // Until their last client and their last call are gone.
};

}  // namespace kvferry::pool

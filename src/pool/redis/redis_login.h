// RedisLogin: a user of the servers (auth_mode: passthrough), as the clients on one worker that
// have logged in with the same name and password share it: a pool of its own connections.
//
//   Resting --a request, where max_user_lanes allows--> Open --unused, or others need its place-->
//   Resting
//        \--a server takes the password no more, the pool is gone--> Over
//
// While it rests there are no connections, and all else stays: a client that comes back notices
// nothing. Once it is over its clients are told that they are not logged in, and closed, so that
// they come anew and hear from the server what is wrong.
//
// Lifetime:  see call/redis_logins.h. The password is kept in memory, and shown nowhere.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "call/redis_logins.h"
#include "pool/pool_context.h"
#include "pool/redis/redis_pool.h"
#include "pool/snapshot.h"

namespace kvferry::pool {

class RedisLogins;

class RedisLogin final : public call::RedisLogin,
                         public call::Target,
                         public call::Trackable,
                         public call::ReplySource,
                         private backend::PoolEvents {
 public:
  using call::Target::send;
  enum class Phase : std::uint8_t { Resting, Open, Over };

  RedisLogin(RedisLogins& home, const PoolContext& context, std::string user, std::string password);
  ~RedisLogin() override;
  RedisLogin(const RedisLogin&) = delete;
  RedisLogin& operator=(const RedisLogin&) = delete;

  /// Takes what the pool is now; the first time before anything else.
  void follow(const PoolSnapshot& base,
              const std::vector<std::shared_ptr<backend::BackendStats>>& stats);
  /// Its connections, whoever may have them; not counted as use.
  RedisPool& pool() { return *pool_; }
  Phase phase() const { return phase_; }
  /// Nobody waits for an answer, for messages, or watches a key.
  bool is_idle() const { return pool_->is_idle(); }
  base::SteadyTime used_at() const { return used_at_; }
  bool is_of(std::string_view user, std::string_view password) const {
    return user == user_ && password == password_;
  }
  /// Closes its connections; it is idle.
  void rest();
  /// The pool behind it is gone, or judges logins no longer.
  void end();

  // call::RedisLogin
  call::Target& target() override { return *this; }

  // call::Target
  void send(call::Call& call, const redis::Request& request) override;
  void execute(call::Call& call, const redis::Block& block) override;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override {
    return pool_->join(request, place);
  }
  call::Explanation explain(const redis::Request& request) override {
    return pool_->explain(request);
  }
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request, call::PinUse use) override;
  call::SubscriptionHub* hub(std::string_view channel) override;

  // call::Trackable
  std::string_view list_sources(std::vector<call::ReachedSource>& sources) override {
    return pool_->list_sources(sources);
  }

  // call::ReplySource, of those who are told that they are not logged in.
  void resume(call::Call& call) override;
  void discard(call::Call& call) override { resume(call); }

 private:
  // PoolEvents
  void on_backend_down(const backend::PoolOptions& pool,
                       const placement::ServerOptions& server) override;
  void on_backend_failure(const backend::PoolOptions& pool, const placement::ServerOptions& server,
                          const backend::Failure& failure) override;
  void on_layout_outdated(const backend::PoolOptions& pool, const placement::ServerOptions& server,
                          std::string_view error) override {
    events_.on_layout_outdated(pool, server, error);
  }

  /// Whether requests may go to its pool; else `call` is answered.
  bool is_ready(call::Call& call);
  void dismiss(call::Call& call);

  RedisLogins* home_;  // Null once it has ended.
  PoolContext context_;
  backend::PoolEvents& events_;
  std::string user_;
  std::string password_;
  std::unique_ptr<RedisPool> pool_;
  base::SteadyTime used_at_{};
  Phase phase_;  // Who has not logged in takes nobody's place: that one is open from the begin.
};

}  // namespace kvferry::pool

// RedisLogin is a separate pool of connections for one server-side user (`auth_mode: passthrough`).
// The clients of a worker that logged in with the same name and password share it.
//
//   Resting --a request, if max_user_lanes allows--> Open --unused, or evicted--> Resting
//   either one --a server rejects the password, or the pool is removed--> Over
//
// A resting login has no connections but keeps all other state, so its clients notice nothing. Once
// it is over, its clients get an authentication error and are disconnected, so that they log in
// again and receive the server's own error.
//
// Lifetime: see core/call/redis_logins.h. The password stays in memory, and is never shown.
// Threads: one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/call/redis_logins.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/redis/redis_pool.h"
#include "proxy/pool/snapshot.h"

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

  /// `home` must live until end(), and the members of `context` must outlive the login.
  RedisLogin(RedisLogins& home, const PoolContext& context, std::string user, std::string password);
  ~RedisLogin() override;
  RedisLogin(const RedisLogin&) = delete;
  RedisLogin& operator=(const RedisLogin&) = delete;

  /// Applies the pool's current snapshot. It must be called before any other method.
  void follow(const PoolSnapshot& base,
              const std::vector<std::shared_ptr<backend::BackendStats>>& stats);
  /// Returns the login's pool, without counting that as a use or checking max_user_lanes.
  RedisPool& pool() { return *pool_; }
  Phase phase() const { return phase_; }
  /// Whether no client awaits a reply, is subscribed or watches a key.
  bool is_idle() const { return pool_->is_idle(); }
  base::SteadyTime used_at() const { return used_at_; }
  bool is_of(std::string_view user, std::string_view password) const {
    return user == user_ && password == password_;
  }
  /// Closes the login's connections. is_idle() must be true.
  void rest();
  /// Ends the login, because the pool was removed or no longer uses passthrough authentication.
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

  // call::ReplySource, for the calls that get the authentication error.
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

  /// Returns true if requests may go to the pool. Otherwise it answers `call`.
  bool is_ready(call::Call& call);
  void dismiss(call::Call& call);

  RedisLogins* home_;  // Null once it has ended.
  PoolContext context_;
  backend::PoolEvents& events_;
  std::string user_;
  std::string password_;
  std::unique_ptr<RedisPool> pool_;
  base::SteadyTime used_at_{};
  Phase phase_;  // The anonymous login does not count towards the limit, and starts as Open.
};

}  // namespace kvferry::pool

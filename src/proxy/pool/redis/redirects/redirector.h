// Redirector: follows MOVED, ASK and similar errors for one Redis pool, and keeps each client's
// order when a snapshot (an immutable version of the pool's servers and settings) changes the
// routes. It holds a client's new requests until that client's redirected ones have ended.
//
// A pool with a fixed list of servers only reports such errors, and its clients receive them.
//
// Threads: one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

#include "core/base/memory_budget.h"
#include "core/net/loop.h"
#include "core/net/timer.h"
#include "core/protocol/redis_commands/key_places.h"
#include "proxy/backend/backend.h"
#include "proxy/backend/redirect.h"
#include "proxy/pool/kept_backends.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/redis/redirects/routes.h"
#include "proxy/pool/redis/redirects/unrouted_call.h"
#include "proxy/pool/redis/redis_scripts.h"
#include "proxy/pool/redis/redis_shared.h"

namespace kvferry::pool {

class RedirectedClient;
class ReplicaReads;
struct TrackedCall;

class Redirector final : public backend::RedirectHandler {
 public:
  /// The other parts of the pool. The constructor only stores these references. They, `counts` and
  /// the members of `context` must be valid whenever a method or the event loop uses this object.
  struct Parts {
    KeptBackends<RedisBackend>& kept;
    RedisScripts& scripts;
    const ReplicaReads& reads;
    Dispatcher& dispatcher;
  };
  Redirector(const PoolContext& context, const Parts& parts, RedisCounts& counts);
  ~Redirector();
  Redirector(const Redirector&) = delete;
  Redirector& operator=(const Redirector&) = delete;

  /// While this is false, hold() would take no request but a command for all servers.
  bool is_active() const { return is_active_; }
  /// Takes the call over and returns true if it must not be sent now. The call later goes to the
  /// dispatcher or fails; it fails before this returns if held requests fill `max_queue_bytes`.
  bool hold(call::Call& call, const redis::Request& request);
  bool hold(call::Call& call, const redis::Block& block);
  /// Holds the client's next requests until its outstanding calls have ended.
  void hold_next(call::ClientId client);

  /// Call these around a change of the snapshot, and the second one after the first snapshot too.
  /// All requests are held in between.
  void before_snapshot(const PoolSnapshot& next);
  void after_snapshot();
  /// Fails every call that is on no backend connection, and resends nothing from now on.
  void shut();
  /// Whether no call is held or tracked. Tracked calls point to backends, even to removed ones.
  bool is_idle() const;

  void on_redirect(backend::Backend& backend, call::Call& call, std::string_view error) override;

 private:
  friend class RedirectedClient;

  const backend::PoolOptions& options() const { return kept_.options(); }
  base::SteadyTime now() const { return context_.loop.now(); }
  void count(RedisEvent event) { counts_.add(event); }
  RedirectedClient& queue_of(call::ClientId client);
  RedirectedClient* busy_queue(call::ClientId client) const;
  template <typename Held>
  bool hold_if_needed(call::Call& call, const Held& held);
  void report(const placement::ServerOptions& server, std::string_view error);
  void note_redirect(const backend::Redirect& redirect, const TrackedCall& tracked);

  /// Returns why the request has no server, or an empty string if it has one. A replica counts
  /// only if `call` is not null.
  std::string find_gap(const redis::Request& request, const call::Call* call);
  std::string find_gap(const redis::Block& block, const call::Call* call);
  /// Whether a request that has arrived at `since` must wait for a refresh of the slot map. No node
  /// redirects a command for all servers, so nothing else would show that a primary is missing.
  bool awaits_refresh(const redis::Command& command, base::SteadyTime since) const;
  bool awaits_refresh(const redis::Request& request, base::SteadyTime since) const {
    return awaits_refresh(request.command, since);
  }
  bool awaits_refresh(const redis::Block& block, base::SteadyTime since) const;
  void request_refresh();
  bool has_gutter_for_gaps() const { return options().on_down == backend::OnDown::Pool; }
  /// Whether the request has several keys in slots that were migrating a moment ago. It may get
  /// TRYAGAIN while a later request on one of its keys runs.
  template <typename Held>
  bool may_be_declined_alone(const Held& held) {
    return !migrating_.empty() && count_migrating_keys(held) > 1;
  }
  std::size_t count_migrating_keys(const redis::Request& request);
  std::size_t count_migrating_keys(const redis::Block& block);

  /// Offers each call on the shared and exclusive links of `node` to `use`, with its requests and
  /// its LanePlace.
  template <typename Use>
  void scan(RedisBackend& node, Use use);

  void wake();
  void on_wake() { advance(false); }
  void on_tick() { advance(true); }
  void advance(bool is_tick);
  void update_activity();

  bool is_active_ = false;
  bool is_applying_ = false;
  bool has_gaps_ = false;
  bool is_shut_ = false;
  PoolContext context_;
  KeptBackends<RedisBackend>& kept_;
  RedisScripts& scripts_;
  const ReplicaReads& reads_;
  Dispatcher& dispatcher_;
  RedisCounts& counts_;
  Routes routes_;
  base::MemoryBudget held_bytes_{0};  // Its limit is `max_queue_bytes`, which can be reloaded.
  std::unordered_map<call::ClientId, std::unique_ptr<RedirectedClient>> queues_;
  std::unordered_map<std::uint32_t, base::SteadyTime>
      migrating_;  // Slots, and when they were seen.
  base::SteadyTime next_report_at_{};
  base::SteadyTime next_refresh_request_at_{};
  redis::KeyPlaces keys_;  // Scratch.
  net::Task wake_task_;
  net::Timer tick_timer_;
};

}  // namespace kvferry::pool

// RedisPool routes Redis commands to its servers by the hash of their keys:
//
//   one key               -> placement -> backend -> lane -> link
//   splittable multi-key  -> one part per backend, then merged (redis_split.h)
//   other multi-key       -> the one backend that has all keys, or CROSSSLOT
//   no key                -> the backends in round-robin order
//   broadcast             -> all backends, then merged (redis_broadcast.h); SCAN: redis_scan.h
//   transaction           -> the one backend of all its keys, as one block (redis_block.h)
//   WATCH, BLPOP ...      -> a pinned connection to the backend of its keys (redis_pin.h)
//   EVALSHA               -> the backend of its keys, after the script is loaded (redis_scripts.h)
//   backend down          -> the gutter pool, until the backend recovers (redis_gutter.h)
//   passthrough users     -> one pool per user over the same servers (redis_logins.h)
//   publish, subscribe    -> the channel's backend; messages return through pubsub/redis_hub.h
//   large argument        -> streamed over an exclusive link to the key's backend
//   large request         -> an exclusive link to each backend of its keys (redis_upload.h)
//
// The command table decides which case applies. Commands that the session answers or refuses itself
// should not reach the pool, and get an error if they do. redirects/redirector.h handles cluster
// redirects and failovers, and resp3_upgrader.h serves RESP3 clients from RESP2 servers.
//
// Order: a session uses one link per lane. Commands on different lanes (another RESP version or
// database) may overtake each other, so a session must not change its version while any are
// outstanding.
// Threads: one worker. apply() runs from the worker's mailbox, between event-loop iterations.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "core/call/call.h"
#include "core/call/key_changes.h"
#include "core/call/target.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/pool/diverted_keys.h"
#include "proxy/pool/kept_backends.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/redis/fleet/fleet_pins.h"
#include "proxy/pool/redis/fleet/replica_reads.h"
#include "proxy/pool/redis/key_placer.h"
#include "proxy/pool/redis/pubsub/redis_hubs.h"
#include "proxy/pool/redis/redirects/redirector.h"
#include "proxy/pool/redis/redis_backend.h"
#include "proxy/pool/redis/redis_gutter.h"
#include "proxy/pool/redis/redis_scripts.h"
#include "proxy/pool/redis/redis_shared.h"
#include "proxy/pool/redis/redis_splits.h"
#include "proxy/pool/reliable_deletes.h"
#include "proxy/pool/snapshot.h"

namespace kvferry::call {
class RedisLogins;
}

namespace kvferry::pool {

class RedisLogins;
class RedisTracking;

class RedisPool final : public call::Target, public call::Trackable, private Dispatcher {
 public:
  using call::Target::send;
  using Backends = KeptBackends<RedisBackend>::List;

  /// The members of `context` must outlive the pool. A snapshot is an immutable version of the
  /// pool's servers and settings. A link is one backend connection, and a lane holds a server's
  /// links for one RESP version and database.
  RedisPool(const PoolContext& context, std::shared_ptr<const PoolSnapshot> snapshot);
  ~RedisPool() override;

  void send(call::Call& call, const redis::Request& request) override;
  void execute(call::Call& call, const redis::Block& block) override;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override {
    return placer_.join(request, place);
  }
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request, call::PinUse use) override;
  call::Explanation explain(const redis::Request& request) override;
  call::SubscriptionHub* hub(std::string_view /*channel*/) override { return &hub_; }
  RedisHubs* hub() { return &hub_; }

  // redis_pool_life.cc
  std::string_view list_sources(std::vector<call::ReachedSource>& sources) override;
  /// These four have the same contracts as in Pool (proxy/pool/memcache/pool.h).
  /// apply() keeps the connections of the servers that stay, and drains the others. retire() drains
  /// all of them, and shut() fails the calls that are still outstanding.
  void apply(std::shared_ptr<const PoolSnapshot> snapshot);
  void retire();
  void shut();
  bool is_drained() const;
  /// Whether no client awaits a reply, is subscribed or watches a key.
  bool is_idle() const;
  /// Closes all connections, which requires is_idle(). The next request reconnects.
  void rest();
  /// Call it about once a second, after run_maintenance() of the backends.
  void run_maintenance();
  /// Replaces run_maintenance() for a pool whose backends share their counters with another pool.
  void add_house();

  /// Sets the target for the keys of backends that are down (`on_down: pool`), or null. It must
  /// outlive the pool, or be replaced first.
  void set_gutter(call::Target* gutter);
  /// Sets the targets that options().diversion names, with the same lifetime.
  void set_stand_ins(const std::vector<StandIn>& stand_ins);
  /// Returns the target with separate connections for slow requests (`slow_lane`), or null. A
  /// client must have nothing else outstanding while it has a request there.
  call::Target* slow_lane() const { return slow_lane_.get(); }

  /// Passes the INFO keyspace lines, summed over all backends, to `done`; see redis_keyspace.h.
  void count_keys(std::function<void(std::string_view lines)> done);

  /// Returns null unless the servers authenticate the clients (`auth_mode: passthrough`).
  call::RedisLogins* logins() const;
  /// Returns the one shard that runs all scripts without keys.
  std::uint32_t first_up() const { return placer_.first_up(); }

  call::Target* gutter() const { return gutter_.target(); }
  const PoolSnapshot& snapshot() const { return kept_.snapshot(); }
  const backend::PoolOptions& options() const { return kept_.options(); }
  const Backends& backends() const { return kept_.list(); }
  const std::shared_ptr<RedisShared>& shared() const { return kept_.snapshot().redis; }
  std::size_t shard_count() const { return kept_.snapshot().shard_count(); }

 private:
  std::uint32_t place(std::string_view key) { return placer_.place(key); }
  void dispatch(call::Call& call, const redis::Request& request) override;
  void dispatch(call::Call& call, const redis::Block& block) override;
  void execute_on(std::uint32_t index, call::Call& call, const redis::Block& block);
  ReliableDeletes::Path<redis::Request> delete_path();
  void send_translated(call::Call& call, const redis::Request& request);
  void route(call::Call& call, const redis::Request& request);
  void send_single(call::Call& call, const redis::Request& request);
  void send_split(call::Call& call, const redis::Request& request);
  void start_split(call::Call& call, const redis::Request& request, redis::Merge merge);
  void send_together(call::Call& call, const redis::Request& request);
  void send_apart(call::Call& call, const redis::Request& request);
  std::uint32_t place_message(std::string_view channel);
  void send_keyless(call::Call& call, const redis::Request& request);
  void send_keyless_script(call::Call& call, const redis::Request& request);
  void send_to_all(call::Call& call, const redis::Request& request);
  void broadcast(call::Call& call, const redis::Request& request, redis::Merge merge);
  void ask_who_listens(call::Call& call, const redis::Request& request);
  void follow_auth_mode();
  void follow_slow_lane();
  std::vector<std::shared_ptr<backend::BackendStats>> shared_stats() const;
  void send_to(std::uint32_t index, call::Call& call, const redis::Request& request);
  void send_by_policy(std::uint32_t index, call::Call& call, const redis::Request& request);
  void send_to_primary(std::uint32_t index, call::Call& call, const redis::Request& request);
  /// Works like send_to(), for commands that may name a script.
  void send_script(std::uint32_t index, call::Call& call, const redis::Request& request);
  /// Works like send_to(), for requests that are streamed or large.
  void upload(backend::Backend& lane, call::Call& call, const redis::Request& request);
  /// Handles a request whose keys have no live backend.
  void send_elsewhere(call::Call& call, const redis::Request& request);
  void refuse_command(call::Call& call, const redis::Request& request) const;
  void refuse_large(call::Call& call) const;
  bool has_one_shard() const { return placer_.has_one_shard(); }
  bool has_database(call::Call& call, std::uint32_t database) const;

  PoolContext context_;
  std::shared_ptr<RedisShared> shared_;
  Redirector redirector_;  // The backends point to it.
  KeptBackends<RedisBackend> kept_;
  KeyPlacer placer_;
  RedisHubs hub_;
  std::unique_ptr<RedisTracking> tracking_;
  RedisGutter gutter_;
  RedisSplits splits_;
  RedisScripts scripts_;
  ReplicaReads reads_;
  FleetPins fleet_pins_;
  ReliableDeletes deletes_;
  DivertedKeys diverted_;
  std::unique_ptr<RedisPool> slow_lane_;
  std::unique_ptr<RedisLogins> logins_;  // Created when passthrough is first enabled.
};

}  // namespace kvferry::pool

// RedisPool: Redis servers behind one hash.
//
//   one key              -> placement -> backend -> lane -> link
//   several keys, split  -> one part per backend, merged again (redis_split.h)
//   several keys, others -> the one backend that has them all, or CROSSSLOT
//   no key               -> one backend after the other
//   broadcast            -> all backends, merged (redis_broadcast.h); SCAN: redis_scan.h
//   transaction          -> the one backend of all its keys, as one block (redis_block.h)
//   WATCH, BLPOP ...     -> a connection of its own to the backend of its keys (redis_pin.h)
//   script by its SHA1   -> the backend of its keys, which gets the script first (redis_scripts.h)
//   keys of a dead server-> another pool, for as long as it is down (redis_gutter.h)
//   users of the servers -> pools of their own over the same backends (redis_logins.h)
//   publish, subscribe   -> the backend of the channel; messages come back through redis_hub.h
//   big argument         -> an exclusive link of the key's backend, streamed
//   big request          -> the same, or one of each backend of its keys (redis_upload.h)
//
// Redirects of a cluster and changes of a primary: redirects/redirector.h.
// A client that speaks version 3 may have servers that do not: resp3_upgrader.h.
//
// Which of these it is, the command table says. Commands that a session answers by itself, or that
// are refused, do not come here; when they do, they get an error.
//
// Order: a session keeps to one link of a lane. Commands that it sends on two lanes (another
// version or database) may overtake each other, so it must not change its version while any are
// outstanding.
//
// Threads: one worker. apply() comes through the worker's mailbox, between turns.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "call/call.h"
#include "call/key_changes.h"
#include "call/target.h"
#include "pool/kept_backends.h"
#include "pool/pool_context.h"
#include "pool/redis/fleet/fleet_pins.h"
#include "pool/redis/fleet/replica_reads.h"
#include "pool/redis/key_placer.h"
#include "pool/redis/pubsub/redis_hubs.h"
#include "pool/redis/redirects/redirector.h"
#include "pool/redis/redis_backend.h"
#include "pool/redis/redis_gutter.h"
#include "pool/redis/redis_scripts.h"
#include "pool/redis/redis_shared.h"
#include "pool/redis/redis_splits.h"
#include "pool/snapshot.h"
#include "protocol/redis_commands/request.h"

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

  RedisPool(const PoolContext& context, std::shared_ptr<const PoolSnapshot> snapshot);
  ~RedisPool() override;

  void send(call::Call& call, const redis::Request& request) override;
  void execute(call::Call& call, const redis::Block& block) override;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override {
    return placer_.join(request, place);
  }
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request, call::PinUse use) override;
  call::Explanation explain(const redis::Request& request) override;  // redis_explain.cc
  call::SubscriptionHub* hub(std::string_view /*channel*/) override { return &hub_; }
  RedisHubs* hub() { return &hub_; }

  // redis_pool_life.cc
  std::string_view list_sources(std::vector<call::ReachedSource>& sources) override;
  /// As those of Pool.
  void apply(std::shared_ptr<const PoolSnapshot> snapshot);
  void retire();
  void shut();
  bool is_drained() const;
  /// Nobody waits for an answer or for messages, or watches a key.
  bool is_idle() const;
  /// Closes the connections of a pool that is_idle(); the next request makes new ones.
  void rest();
  /// Call about once a second, after the backends have kept house.
  void keep_house();
  /// The same for a pool whose backends count where those of another one do.
  void add_house();

  /// What serves the keys of backends that are down (on_down: pool), or null. It outlives this, or
  /// is replaced.
  void set_gutter(call::Target* gutter);
  /// The same backends over connections that carry slow requests only (slow_lane); null: there are
  /// none. A client may have nothing else outstanding while one of its requests is there.
  call::Target* slow_lane() const { return slow_lane_.get(); }

  /// Tells `done` the lines of INFO keyspace of all backends together; see redis_keyspace.h.
  void count_keys(std::function<void(std::string_view lines)> done);

  /// The servers judge who clients are (auth_mode: passthrough); null: kvferry does.
  call::RedisLogins* logins() const;
  /// Where scripts without keys run, so that they all meet at one backend.
  std::uint32_t first_up() const { return placer_.first_up(); }

  const backend::PoolOptions& options() const { return kept_.options(); }
  const Backends& backends() const { return kept_.list(); }
  std::size_t shard_count() const { return kept_.snapshot().shard_count(); }

 private:
  std::uint32_t place(std::string_view key) { return placer_.place(key); }
  void dispatch(call::Call& call, const redis::Request& request) override;
  void dispatch(call::Call& call, const redis::Block& block) override;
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
  /// As send_to(), for commands that may name a script.
  void send_script(std::uint32_t index, call::Call& call, const redis::Request& request);
  /// As send_to(), for requests that are streamed or large.
  void upload(backend::Backend& lane, call::Call& call, const redis::Request& request);
  /// Of requests whose keys have no backend now.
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
  std::unique_ptr<RedisPool> slow_lane_;
  std::unique_ptr<RedisLogins> logins_;  // Since they were first judged by the servers.
};

}  // namespace kvferry::pool

// EmbeddedStore: the embedded store as one target for clients of both protocols.
// A target receives requests and answers them. This one passes each to the memcached or the Redis
// side of the store.
//
// Threads: one worker. The store itself is shared by all workers.
#pragma once

#include <string_view>

#include "core/call/target.h"
#include "core/protocol/redis_commands/request.h"
#include "store/local/redis_store_target.h"
#include "store/local/store_target.h"

namespace kvferry::local {

class EmbeddedStore final : public call::Target {
 public:
  /// `store`, `budget` and `hub` must outlive this object. A null hub disables publish/subscribe.
  /// So must the objects that `options` points to.
  EmbeddedStore(store::Store& store, base::MemoryBudget& budget, const StoreTargetOptions& options,
                StoreHub* hub)
      : memcache_(store, budget, options),
        redis_(store, budget, hub, options.clock, &memcache_.stats(), options.scripts) {}

  void send(call::Call& call, const memcache::Request& request) override {
    memcache_.send(call, request);
  }
  void send(call::Call& call, const redis::Request& request) override {
    redis_.send(call, request);
  }
  void execute(call::Call& call, const redis::Block& block) override {
    redis_.execute(call, block);
  }
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override {
    place.is_sole_server = request.command.routing == redis::Routing::Broadcast;  // Not INFO.
    return {};
  }
  call::Explanation explain(const redis::Request& request) override {
    return redis_.explain(request);
  }
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request,
                        call::PinUse use) override {
    return redis_.pin(call, request, use);
  }
  call::SubscriptionHub* hub(std::string_view channel) override { return redis_.hub(channel); }

  /// The memcached server, which also keeps the worker's store clock and command statistics.
  StoreTarget& memcache_server() { return memcache_; }
  RedisStoreTarget& redis_server() { return redis_; }

 private:
  StoreTarget memcache_;
  RedisStoreTarget redis_;
};

}  // namespace kvferry::local

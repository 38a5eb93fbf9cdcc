// Pool: backends behind one hash. The target that most requests end at.
//
//   one key      -> placement -> backend -> link
//   several keys -> one part per backend, merged again in request order (multiget.h)
//   dead backend -> another pool, for as long as it is down (gutter.h)
//   big value    -> an exclusive link of the key's backend, streamed
//
// Threads: one worker. apply() comes through the worker's mailbox, between turns.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backend/backend.h"
#include "call/call.h"
#include "call/target.h"
#include "net/loop.h"
#include "pool/kept_backends.h"
#include "pool/memcache/gutter.h"
#include "pool/memcache/pool_gets.h"
#include "pool/pool_context.h"
#include "pool/snapshot.h"

namespace kvferry::pool {

class Pool final : public call::Target {
 public:
  using call::Target::send;
  Pool(const PoolContext& context, std::shared_ptr<const PoolSnapshot> snapshot);
  ~Pool() override;

  void send(call::Call& call, const memcache::Request& request) override;

  /// Takes a new snapshot over: kept servers (same host, port and name) keep their links, removed
  /// ones drain.
  void apply(std::shared_ptr<const PoolSnapshot> snapshot) { kept_.apply(std::move(snapshot)); }
  /// Removed from the configuration: everything drains.
  void retire() { kept_.retire(); }
  /// Fails what is still outstanding, at the end of a drain.
  void shut() { kept_.shut(); }
  bool is_drained() const { return kept_.is_drained(); }

  /// What serves the keys of backends that are down (on_down: pool), or null. It outlives this, or
  /// is replaced.
  void set_gutter(call::Target* gutter) { gutter_.lead_to(gutter, options().gutter.ttl); }

  const backend::PoolOptions& options() const { return kept_.options(); }
  const std::vector<std::unique_ptr<backend::Backend>>& backends() const { return kept_.list(); }

 private:
  void send_to_one(backend::Backend& backend, call::Call& call, const memcache::Request& request);
  void send_to_many(call::Call& call, const memcache::Request& request);
  void broadcast(call::Call& call, const memcache::Request& request);

  PoolContext context_;
  KeptBackends<backend::Backend> kept_;
  Gutter gutter_;
  PoolGets gets_;
  std::string scratch_;  // Requests that must be rewritten.
};

}  // namespace kvferry::pool

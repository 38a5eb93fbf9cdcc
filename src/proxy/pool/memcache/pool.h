// Pool distributes memcached requests over its backends by the hash of their keys.
// A link is one connection to a backend, and a snapshot is an immutable version of the pool's
// servers and settings.
//
//   one key       -> placement -> backend -> link
//   several keys  -> one part per backend, merged in request order (pool_gets.h)
//   backend down  -> the gutter pool, until the backend recovers (gutter.h)
//   large value   -> streamed over an exclusive link to the key's backend
//
// Threads: one worker. apply() runs from the worker's mailbox, between event-loop iterations.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/call/call.h"
#include "core/call/target.h"
#include "core/net/loop.h"
#include "proxy/backend/backend.h"
#include "proxy/pool/diverted_keys.h"
#include "proxy/pool/kept_backends.h"
#include "proxy/pool/memcache/gutter.h"
#include "proxy/pool/memcache/meta_gate.h"
#include "proxy/pool/memcache/pool_dump.h"
#include "proxy/pool/memcache/pool_gets.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/reliable_deletes.h"
#include "proxy/pool/snapshot.h"

namespace kvferry::pool {

class Pool final : public call::Target {
 public:
  using call::Target::send;
  /// The members of `context` must outlive the pool.
  Pool(const PoolContext& context, std::shared_ptr<const PoolSnapshot> snapshot);
  ~Pool() override;

  void send(call::Call& call, const memcache::Request& request) override;

  /// Answers `call` with the metadump of the server at `index`, which omits no item. The sink must
  /// not pause it, except to discard it.
  void dump_server(std::size_t index, call::Call& call);

  /// Applies a new snapshot. Servers that stay keep their connections, and removed ones drain.
  void apply(std::shared_ptr<const PoolSnapshot> snapshot) {
    kept_.apply(std::move(snapshot));
    diverted_.follow();
  }
  /// Drains all backends, because the pool has been removed from the configuration.
  void retire() {
    diverted_.retire();
    kept_.retire();
  }
  /// Fails the calls that are still outstanding at the end of a drain.
  void shut();
  bool is_drained() const { return kept_.is_drained() && dumps_.empty() && meta_gate_.is_idle(); }

  /// Sets the target for the keys of backends that are down (`on_down: pool`), or null. It must
  /// outlive the pool, or be replaced first.
  void set_gutter(call::Target* gutter) { gutter_.lead_to(gutter, options().gutter.ttl); }
  /// Sets the targets that options().diversion names, with the same lifetime.
  void set_stand_ins(const std::vector<StandIn>& stand_ins) { diverted_.set_stand_ins(stand_ins); }

  /// From now on, only servers that have meta commands get them. Routes need this, because they
  /// compose such commands themselves.
  void check_meta_commands() { checks_meta_ = true; }

  call::Target* gutter() const { return gutter_.target(); }
  const PoolSnapshot& snapshot() const { return kept_.snapshot(); }
  const backend::PoolOptions& options() const { return kept_.options(); }
  const std::vector<std::unique_ptr<backend::Backend>>& backends() const { return kept_.list(); }

 private:
  void place(call::Call& call, const memcache::Request& request);
  void distribute(call::Call& call, const memcache::Request& request);
  void refuse_vacant(call::Call& call, const memcache::Request& request) const;

  void send_to(std::uint32_t index, call::Call& call, const memcache::Request& request);
  void send_to_one(backend::Backend& backend, call::Call& call, const memcache::Request& request);
  void broadcast(call::Call& call, const memcache::Request& request);
  void forget_dump(PoolDump& dump);

  PoolContext context_;
  KeptBackends<backend::Backend> kept_;
  Gutter gutter_;
  PoolGets gets_;
  ReliableDeletes deletes_;
  DivertedKeys diverted_;
  MetaGate meta_gate_;
  bool checks_meta_ = false;
  std::vector<std::unique_ptr<PoolDump>> dumps_;
  std::string scratch_;  // Holds a request that has to be rewritten.
};

}  // namespace kvferry::pool

// CopyDeleter deletes a key at one of its other places: on a server of the pool, or in the pool's
// stand-ins, which are its gutter and the later children of failover routes.
//
// Lifetime: A delete in flight does not refer to this object or to the pool.
// Threads:  one worker.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "core/base/delegate.h"
#include "core/call/reply_callbacks.h"
#include "core/call/target.h"
#include "proxy/backend/deletes/delete_format.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/snapshot.h"

namespace kvferry::pool {

struct StandIn {
  call::Target* target = nullptr;
  backend::Protocol protocol = backend::Protocol::Memcached;
};

/// Adds the key of `record`, which has a client's number for its database, to the deletes that
/// `server` has missed. Returns false if there is no room.
bool log_missed_delete(const PoolSnapshot& pool, std::uint32_t server,
                       backend::DeleteRecord record);
/// Adds it unchanged to one of the pool's logs.
bool log_key(const PoolSnapshot& pool, backend::DeleteLog& log,
             const backend::DeleteRecord& record);

class CopyDeleter {
 public:
  /// Sends a request to the server with that index. A pool sets the one of its protocol.
  struct Servers {
    base::Delegate<void(std::uint32_t, call::Call&, const memcache::Request&)> memcached{};
    base::Delegate<void(std::uint32_t, call::Call&, const redis::Request&)> redis{};
  };
  enum class Outcome : std::uint8_t {
    Deleted,
    Missed,
    Overloaded,  // A limit of kvferry has kept the delete back.
  };
  using Done = std::function<void(Outcome)>;

  /// The members of `context`, and `snapshot`, which is the pool's own, must outlive this object.
  CopyDeleter(const PoolContext& context, const std::shared_ptr<const PoolSnapshot>& snapshot,
              Servers servers)
      : context_(context), snapshot_(snapshot), servers_(servers) {}

  /// The targets must outlive this object, or be replaced first.
  void set_stand_ins(std::vector<StandIn> stand_ins) { stand_ins_ = std::move(stand_ins); }
  /// Returns how often send() calls its `done` for `place`.
  std::size_t replies_from(std::uint32_t place) const {
    return place == placement::kNoServer ? stand_ins_.size() : 1;
  }
  /// `place` is the index of a server, or placement::kNoServer for all stand-ins. `done` may run at
  /// once.
  void send(std::uint32_t place, const backend::DeleteRecord& record, call::Origin origin,
            const Done& done) const;

  const PoolContext& context() const { return context_; }
  const std::shared_ptr<const PoolSnapshot>& snapshot() const { return snapshot_; }

 private:
  PoolContext context_;
  const std::shared_ptr<const PoolSnapshot>& snapshot_;
  Servers servers_;
  std::vector<StandIn> stand_ins_;
};

}  // namespace kvferry::pool

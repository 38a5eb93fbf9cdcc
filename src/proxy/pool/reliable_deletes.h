// ReliableDeletes sends the deletes of a pool that has a `delete_log`, and logs those that a server
// misses. A key's home is the server that has it while no server is ejected.
//
//   the delete fails                                -> the log of the server that it was sent to
//   it is routed elsewhere, and its home is down    -> the log of the home
//   it is routed elsewhere, and its home is in use  -> the home receives it too
//
// The last case arises because rehashing may move keys between healthy servers. The client gets its
// reply only when every server concerned has run the delete or has it in its log.
//
// In a pool under the rules of diversion.h, diverted_keys.h takes the last two cases over, for
// deletes and for all other writes.
//
// Lifetime: outstanding deletes do not refer to this object or to the pool.
// Threads:  one worker.
#pragma once

#include <cstdint>
#include <memory>

#include "core/base/delegate.h"
#include "core/call/target.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/snapshot.h"

namespace kvferry::pool {

class ReliableDeletes {
 public:
  /// How one delete reaches the pool's servers. It is used only during send().
  template <typename Request>
  struct Path {
    using Send = base::Delegate<void(std::uint32_t, call::Call&, const Request&)>;

    call::CallPool& calls;
    const std::shared_ptr<const PoolSnapshot>& snapshot;
    /// Sends a request to the server with that index, or to the gutter for placement::kNoServer.
    Send send;
  };

  /// These return false, and do nothing, unless the request is a delete: `delete`, `md`, DEL,
  /// UNLINK, or a transaction of only the last two. The snapshot must have delete logs.
  bool send(const Path<memcache::Request>& path, call::Call& call,
            const memcache::Request& request);
  bool send(const Path<redis::Request>& path, call::Call& call, const redis::Request& request);
  /// All keys of `block` must be placed on one server, to which `execute` sends it.
  bool send(const Path<redis::Request>& path, call::Call& call, const redis::Block& block,
            Path<redis::Block>::Send execute);

 private:
  class Operation;
  struct Operations;

  Operation& begin(call::CallPool& calls, std::shared_ptr<const PoolSnapshot> snapshot,
                   call::Call& call);

  std::shared_ptr<Operations> operations_;  // Null until the first delete.
};

}  // namespace kvferry::pool

// VersionedPath: takes over from a Coordinator the requests that need versions (`convergence: on`).
// On the versioned path, each write carries a version by which replicas are compared and repaired.
// A function that returns true has taken the call over, and must answer it exactly once.
//
// Each function returns false, without touching the call, if the request takes the plain path.
//
// Threads: one worker.
#pragma once

#include <span>

#include "call/call.h"
#include "protocol/redis_commands/request.h"
#include "ring/replication/quorum.h"

namespace kvferry::ring {

class VersionedPath {
 public:
  /// All keys of `request` belong to `replicas`, which are ordered nearest first.
  virtual bool take(call::Call& call, const redis::Request& request, const Quorum::Terms& terms,
                    std::span<const Replica> replicas) = 0;
  virtual bool take(call::Call& call, const memcache::Request& request, const Quorum::Terms& terms,
                    std::span<const Replica> replicas) = 0;
  /// Takes a request that is refused wherever it would run, and answers it with the error.
  virtual bool take_refused(call::Call& call, const redis::Request& request) = 0;
  /// `request` has no key. It is taken if it empties the stores.
  virtual bool take_flush(call::Call& call, const redis::Request& request) = 0;
  virtual bool take_flush(call::Call& call, const memcache::Request& request) = 0;

 protected:
  ~VersionedPath() = default;
};

}  // namespace kvferry::ring

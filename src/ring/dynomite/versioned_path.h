// VersionedPath: takes over from a Coordinator the requests that need versions (`convergence: on`).
// On the versioned path, each write carries a version by which replicas are compared and repaired.
// A function that returns true has taken the call over, and must answer it exactly once.
//
// Each take function returns false, without touching the call, if the request takes the plain path.
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <span>

#include "core/call/call.h"
#include "core/call/target.h"
#include "core/protocol/redis_commands/request.h"
#include "ring/dynomite/quorum.h"
#include "ring/topology/bucket_types.h"

namespace kvferry::ring {

/// The path of a request on a ring with versions.
enum class Path : std::uint8_t {
  Unversioned,  // Its keys have no versions, so it runs as with `convergence: off`.
  Direct,       // It is in no batch, because it has no keys or must reach one particular store.
  Nearest,      // A read at DC_ONE. It enters a batch to follow the earlier requests of its client.
  Engine,       // It enters a batch, which needs no log for it.
  Log,          // It enters a batch for its range's log.
  Mixed,        // Its parts differ, or are not all sent at once.
};

class VersionedPath {
 public:
  /// Where all keys of a request belong.
  struct Owners {
    std::uint32_t group = 0;
    const BucketType* bucket = nullptr;
    std::span<const Replica> replicas{};  // Nearest first.
    call::Target* ring = nullptr;         // Sending to it invalidates `replicas`.
  };

  /// Returns the path that take() would now choose for keys of `bucket`, which may be null.
  virtual Path path_of(const redis::Request& request, const Quorum::Terms& terms,
                       const BucketType* bucket) const = 0;
  virtual Path path_of(const memcache::Request& request, const Quorum::Terms& terms,
                       const BucketType* bucket) const = 0;
  /// Whether a log now serves the keys of `bucket`, which may be null.
  virtual bool has_log(const BucketType* bucket) const = 0;

  virtual bool take(call::Call& call, const redis::Request& request, const Quorum::Terms& terms,
                    const Owners& owners) = 0;
  virtual bool take(call::Call& call, const memcache::Request& request, const Quorum::Terms& terms,
                    const Owners& owners) = 0;
  /// Takes a request that is refused wherever it would run, and answers it with the error.
  virtual bool take_refused(call::Call& call, const redis::Request& request) = 0;
  /// Takes a request that concerns all keys of a database, or whose database the ring lacks.
  virtual bool take_keyspace(call::Call& call, const redis::Request& request,
                             Consistency level) = 0;
  /// `request` has no key. It is taken if it empties the stores.
  virtual bool take_flush(call::Call& call, const redis::Request& request) = 0;
  virtual bool take_flush(call::Call& call, const memcache::Request& request) = 0;

 protected:
  ~VersionedPath() = default;
};

}  // namespace kvferry::ring

// Computes the digests of Redis values, which takes several round trips.
//
// Lifetime: `link` and `reads` must live until `done` runs, which is after the call has returned.
// Threads:  that of the engine, which versions and repairs the replicas of this node.
#pragma once

#include <span>
#include <string>

#include "ring/stores/redis/redis_link.h"
#include "ring/stores/redis/redis_reads.h"

namespace kvferry::convergence {

/// Store::inspect() with Detail::WithDigest. The digest of a value that takes more than 512 MiB of
/// the server's memory covers only its type.
void digest_redis_keys(RedisLink& link, RedisReads& reads, std::span<const std::string> keys,
                       Store::Done<Inspection> done);

}  // namespace kvferry::convergence

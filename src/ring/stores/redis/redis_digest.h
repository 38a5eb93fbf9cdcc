// Computes digests (hashes of the content) of Redis values, so that replicas can be compared. A
// digest takes several round trips.
//
// Lifetime: `link` and `reads` must live until `done` runs, which is after the call has returned.
// Threads:  Only the thread that runs the node's replication engine uses this code.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "ring/stores/redis/redis_link.h"
#include "ring/stores/redis/redis_reads.h"

namespace kvferry::convergence {

/// The digest does not cover the content of a value that takes more server memory than this.
inline constexpr std::uint64_t kDigestedMemoryBytesMax = std::uint64_t{512} << 20;

/// Implements Store::inspect() with Detail::WithDigest, which hashes each value. The digest of a
/// value above kDigestedMemoryBytesMax covers only its type.
void digest_redis_keys(RedisLink& link, RedisReads& reads, std::span<const std::string> keys,
                       Store::Done<Inspection> done);

/// Implements Store::inspect() with Detail::ForScrub. The digests equal those of
/// digest_redis_keys(), but each round trip reads only about kPieceBytes, so that other requests
/// run in between.
///
/// A value is skipped if it exceeds kDigestedMemoryBytesMax, if its version, type or length changes
/// between two pieces, or if its pieces do not add up to its length. A value is read whole if a
/// module defines its type, or if the Redis user may not run the commands of lua/digest_pieces.lua.
/// Such a value has no KeyMetadata.
void digest_redis_keys_in_pieces(RedisLink& link, RedisReads& reads,
                                 std::span<const std::string> keys, Store::Done<Inspection> done);

}  // namespace kvferry::convergence

// Computes the digests of Redis values, which takes several round trips.
//
// Lifetime: `link` and `reads` must live until `done` runs, which is after the call has returned.
// Threads:  that of the engine, which versions and repairs the replicas of this node.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "ring/stores/redis/redis_link.h"
#include "ring/stores/redis/redis_reads.h"

namespace kvferry::convergence {

/// The content of a value that takes more of the server's memory is not read.
inline constexpr std::uint64_t kDigestedMemoryBytesMax = std::uint64_t{512} << 20;

/// Store::inspect() with Detail::WithDigest. The digest of a value above kDigestedMemoryBytesMax
/// covers only its type.
void digest_redis_keys(RedisLink& link, RedisReads& reads, std::span<const std::string> keys,
                       Store::Done<Inspection> done);

/// Store::inspect() with Detail::ForScrub. It gives the same digests, but reads about kPieceBytes
/// in each round trip, so that other requests run in between.
///
/// It skips a value above kDigestedMemoryBytesMax, one whose version, type or length changes
/// between two pieces, and one whose pieces do not add up to its length. It reads a value whole if
/// a module defines its type, or if the user may not run the commands of lua/digest_pieces.lua.
void digest_redis_keys_in_pieces(RedisLink& link, RedisReads& reads,
                                 std::span<const std::string> keys, Store::Done<Inspection> done);

}  // namespace kvferry::convergence

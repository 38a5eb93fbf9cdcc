// Reads and writes whole Redis values of any type, which takes several round trips.
//
// Lifetime: `link` and `reads` must live until `done` runs, which is after the call has returned.
//           The other arguments need to live only during the call.
// Threads:  that of the engine, which versions and repairs the replicas of this node.
#pragma once

#include <span>
#include <string>

#include "ring/stores/redis_reads.h"

namespace kvferry::convergence {

/// Reads the value, the expiry and the version of `key`, for Store::load(). If the terms name
/// `own_format`, collections are read with DUMP instead of as elements.
void load_redis_item(RedisLink& link, RedisReads& reads, const std::string& key,
                     const LoadTerms& terms, std::string_view own_format, Store::Done<Loaded> done);

/// Store::inspect() with Detail::WithDigest. The digest of a value that is far too large to copy
/// covers only its type.
void digest_redis_keys(RedisLink& link, RedisReads& reads, std::span<const std::string> keys,
                       Store::Done<Inspection> done);

/// Store::install() for an item that is present, and is a collection or meets a full server. It
/// builds the value under a temporary key, so a value that the server refuses leaves the old one in
/// place.
void install_by_staging(RedisLink& link, const std::string& key, const Item& item,
                        Store::Done<StoreOutcome> done);

}  // namespace kvferry::convergence

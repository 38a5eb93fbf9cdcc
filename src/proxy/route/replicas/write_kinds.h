// These functions tell what a cache that holds a second copy of a key must get for a write.
//
// Threads: They are pure, and allocate only for a deletion.
#pragma once

#include <cstdint>

#include "core/request/route_request.h"

namespace kvferry::route {

/// All kinds but Other are safe to repeat on a copy, because they do not depend on the old value.
enum class WriteKind : std::uint8_t { Overwrite, Delete, Expiry, Other };

/// A transaction is of the kind Other.
WriteKind write_kind_of(const request::RedisCommandOrBlock& ask);

/// Makes `out` the deletion of the keys that `write` names and may change. Returns false if there
/// are none.
bool compose_deletion(const request::RouteRequest& write, request::RouteRequest& out);

}  // namespace kvferry::route

// Sends a memcached get of many keys through a tree of routes as one request.
//
//   get a b c --all keys--> child --items--> the client, if the items settle every key
//                                      \--> SplitGet --the other keys, one by one--> the route
//
// Threads: It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/call/call.h"
#include "core/protocol/memcache/request.h"
#include "proxy/route/route_child.h"

namespace kvferry::route {

/// The reply to a batch is buffered whole, so a larger one is dropped. Its keys are then read one
/// by one, which lets the values pass as they arrive.
inline constexpr std::size_t kBatchReplyBytesMax = std::size_t{1} << 20;
/// After such a reply, or an error, a route splits this many gets without trying a batch.
inline constexpr std::uint32_t kGetsAfterFailedBatch = 256;

/// Sends a get of several keys to `start`, if it can stay together. That requires that its keys all
/// reach one pool unchanged, or one route that has a BatchRule. Otherwise this function does
/// nothing and returns false. All children below `start` must be pools or native routes.
bool send_batch(const RouteChild& start, call::Call& call, const memcache::Request& request);

}  // namespace kvferry::route

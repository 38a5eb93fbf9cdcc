// FailoverWrites tells the pools below a failover's failed children about a write that a later
// child takes. They then treat its keys as diverted (proxy/pool/diversion.h).
//
// Lifetime: It refers to neither the request nor the children.
// Threads:  It is used on one worker.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "core/request/route_request.h"
#include "proxy/pool/failed_over_keys.h"
#include "proxy/route/route_child.h"

namespace kvferry::route {

/// `failed` and `later` are indexes of `children`.
pool::FailedOverKeys failed_over_keys(const request::RouteRequest& request,
                                      std::span<const RouteChild> children,
                                      std::span<const std::uint32_t> failed,
                                      std::span<const std::uint32_t> later);

}  // namespace kvferry::route

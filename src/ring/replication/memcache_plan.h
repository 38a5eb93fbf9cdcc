// What a request of a memcached client asks of the ring: whether it writes, how replies are
// compared.
//
// Whatever may change an item writes, and so does what touches it. The unique number of an item
// (gets, flag c) is each server's own: replies are compared without it, and requests that count on
// it (cas, flag C) are refused, since they would succeed in one rack and fail in all others.
//
// Threads:   pure functions.
#pragma once

#include "protocol/memcache/request.h"
#include "ring/replication/request_plan.h"

namespace kvferry::ring {

/// Whether `request`, which has one key, depends on the unique number of an item.
bool counts_on_cas(const memcache::Request& request) noexcept;

/// `request` has one key.
Quorum::Terms memcache_terms(const memcache::Request& request, const Levels& levels) noexcept;

}  // namespace kvferry::ring

// Turns a memcached request into the engine's Operation.
// The engine versions a ring's keys. An overwrite is a write that does not depend on the old value.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/protocol/memcache/request.h"

namespace kvferry::convergence {

/// Whether the request is a `set` or `delete` with valid arguments.
bool is_overwrite(const memcache::Request& request);
/// Whether the reply has a CAS value, which only the engine knows.
bool returns_cas(const memcache::Request& request);
/// Returns the error text for a request that versions cannot serve, and nothing otherwise.
std::string_view refusal_of(const memcache::Request& request);
/// Whether the request is `flush_all` without a delay.
bool is_flush(const memcache::Request& request);

/// Returns the request's only key, decoded if it came as base64.
std::string plain_key(const memcache::Request& request);
/// Returns the bytes for a store: without `noreply` or `q`, and for an overwrite with an absolute
/// expiry time. They are a view of the request or of `scratch`.
std::string_view store_command(const memcache::Request& request, std::int64_t unix_ms,
                               std::string& scratch);

}  // namespace kvferry::convergence

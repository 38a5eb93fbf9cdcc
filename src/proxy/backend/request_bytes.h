// Rewrites memcached requests that ask for no reply before they are sent to a backend.
//
// Threads: Any thread may call these functions.
#pragma once

#include <string>
#include <string_view>

#include "core/base/byte_chain.h"
#include "core/protocol/memcache/request.h"

namespace kvferry::backend {

/// Whether the request has noreply or the q flag. Backends must always reply, so that replies match
/// calls by order, and the session then hides the reply.
inline bool must_unmute(const memcache::Request& request) noexcept {
  return request.noreply || request.quiet;
}

/// Returns the request's line without noreply or the q flag, followed by its value if that is
/// buffered. It overwrites `scratch`, into which the result points.
std::string_view unmute(const memcache::Request& request, std::string& scratch);

}  // namespace kvferry::backend

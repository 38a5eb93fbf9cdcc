// A final error does not indicate a fault of the child that returned it, so another child's reply
// must not replace it. There are three kinds:
//
// - The request is at fault, as with `incr` on a text or WRONGTYPE. A single server would return
//   this error, while another child might run the write on a key that it does not hold.
// - A limit of kvferry refused the request. The child is healthy and holds the key, so another
//   child's miss would be false, and a write there would leave a stale value behind.
// - A route refused the request, which would not be right on another child's data either.
//
// Threads: These functions run on the route's worker.
#pragma once

#include <cstdint>
#include <optional>

#include "core/request/route_reply.h"
#include "proxy/route/waiting_route.h"

namespace kvferry::route {

/// Whether a route returns a final error or treats it like any other. Routes of scripts do the
/// latter, as memcached's route library does.
enum class FinalErrors : std::uint8_t { Ignore, Return };

/// `reply` must be complete.
bool is_final_error(const request::RouteReply& reply);

/// Returns whether a write with this error may go to another child. It must not have run, and its
/// server must not serve reads either, which would still return the old value.
bool may_repeat_write(const request::RouteReply& reply);

/// Returns whether a Redis reply is a miss, or an array with one. A value that looks like a null
/// counts too.
bool may_lack_key(const request::RouteReply& reply);

/// Returns the first child of `context` whose final error `policy` returns to the client.
std::optional<std::uint32_t> find_final_error(Context& context, FinalErrors policy);

/// Answers `run`, which has asked all of its children for a hit. Without a hit, a final error takes
/// precedence over the misses of other children.
void answer_with_hit_or_final_error(RouteRun& run, FinalErrors policy);

}  // namespace kvferry::route

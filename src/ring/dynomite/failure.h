// A Failure is the reason why a ring node did not run a request. These functions turn it into the
// client's error.
//
// The texts match Netflix Dynomite's byte for byte, because clients and tools match on them.
//
// Source: observed on running nodes.
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/call/call.h"

namespace kvferry::ring {

enum class Failure : std::uint8_t {
  None,
  NotConnected,  // There is no connection to the peer; nothing was sent.
  Down,          // The peer is marked as down; nothing was sent.
  Lost,          // The peer's connection broke or timed out; the request may have run.
  NoStore,       // The local store is unreachable or timed out.
  Refused,       // This node's state does not allow the request.
  Declined,      // The peer replied that it could not run the request.
};

/// Whether the request may have run, so that it must not go to a node that would run it again.
constexpr bool may_have_run(Failure failure) noexcept {
  return failure == Failure::Lost || failure == Failure::NoStore || failure == Failure::Declined;
}

/// Returns a text such as "Peer: Peer Node is not connected". It is empty for Declined, where the
/// peer's reply has the text.
std::string_view text_of(Failure failure) noexcept;
/// Returns one word for metrics and logs, such as "not_connected".
std::string_view name_of(Failure failure) noexcept;

inline constexpr std::string_view kNoQuorumText = "Dynomite: Failed to achieve Quorum";
inline constexpr std::string_view kApartScriptText =
    "Dynomite: Keys in the script cannot span multiple nodes";
inline constexpr std::string_view kApartRangesText =
    "CROSSSLOT Keys in request don't hash to the same slot; give them the same hash tag, as in "
    "{user1}:a and {user1}:b, on a ring with `hash_tag: \"{}\"`";

/// These return the complete error reply for `text`, in each protocol.
std::string redis_error(std::string_view text);
std::string memcache_error(std::string_view text);

/// Converts `failure` to a call::Failure. None stands for a missed quorum, and becomes Rejected.
call::Failure to_call_failure(Failure failure) noexcept;

/// Returns what the `failure` of a call to a peer means for the quorum.
Failure peer_failure_of(call::Failure failure) noexcept;

/// Whether the `failure` of a call to this node's store means that the store is unavailable. A
/// Redis pool's other failures have error codes that clients act on, such as OVERLOAD, so the ring
/// passes them on like errors of the store.
bool is_store_outage(call::Failure failure, bool is_redis) noexcept;

/// Answers `call` with the ring's error `text`, because no store has replied.
call::Flow fail_call(call::Call& call, std::string_view text, call::Failure failure, bool is_redis);
/// Answers `call` with the standard text and kind of `failure`.
inline void fail_call(call::Call& call, Failure failure, bool is_redis) {
  fail_call(call, text_of(failure), to_call_failure(failure), is_redis);
}

/// Refuses a Redis request that the ring cannot serve. `text` begins with the error code.
void reject_redis(call::Call& call, std::string_view text);

/// Whether `reply`, as a peer sent it, is an error of that node and not of its store. The peer
/// protocol has only the text to say so. PeerLink reads it once and sets the typed failure.
bool is_error_of_node(std::string_view reply) noexcept;

}  // namespace kvferry::ring

// Why a node of the ring has not done what it was asked, and what clients are told then.
//
// Texts are those of Netflix Dynomite, byte for byte, since clients and tools look for them.
// Source:    observed on running nodes.
// Threads:   pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "call/call.h"

namespace kvferry::ring {

enum class Failure : std::uint8_t {
  None,
  NotConnected,  // A peer that no connection leads to; nothing was sent.
  Down,          // A peer that is said to be down; nothing was sent.
  Lost,          // The connection to a peer broke, or it has not answered in time: it may have run.
  NoStore,       // The own store cannot be reached, or has not answered in time.
  Refused,       // The own state does not allow it.
  Declined,      // A peer answered that it could not.
};

/// Whether the request may have run all the same, so that it must not be sent to another node that
/// would run it again.
constexpr bool may_have_run(Failure failure) noexcept {
  return failure == Failure::Lost || failure == Failure::NoStore || failure == Failure::Declined;
}

/// "Peer: Peer Node is not connected"; of Declined nothing, since the peer has said it in its own
/// words.
std::string_view text_of(Failure failure) noexcept;
/// "not_connected": one word, for metrics and logs.
std::string_view name_of(Failure failure) noexcept;

inline constexpr std::string_view kNoQuorumText = "Dynomite: Failed to achieve Quorum";
inline constexpr std::string_view kApartScriptText =
    "Dynomite: Keys in the script cannot span multiple nodes";

/// The whole reply that says `text`, to a client of Redis and of memcached.
std::string redis_error(std::string_view text);
std::string memcache_error(std::string_view text);

/// Returns `failure` in the vocabulary of calls. None, a quorum that was not reached, is Rejected.
call::Failure to_call_failure(Failure failure) noexcept;

/// Returns what the `failure` of a call to a peer means for the quorum.
Failure peer_failure_of(call::Failure failure) noexcept;

/// Whether the `failure` of a call to this node's store means that the store is unavailable. A
/// Redis pool's other failures have error codes that clients act on, such as OVERLOAD, so the ring
/// passes them on like errors of the store.
bool is_store_outage(call::Failure failure, bool is_redis) noexcept;

/// Answers `call` with the ring's error `text`, because no store has replied.
call::Flow fail_call(call::Call& call, std::string_view text, call::Failure failure, bool is_redis);
/// The same with the usual text and kind of `failure`.
inline void fail_call(call::Call& call, Failure failure, bool is_redis) {
  fail_call(call, text_of(failure), to_call_failure(failure), is_redis);
}

/// Refuses a Redis request that the ring cannot serve. `text` begins with the error code.
void reject_redis(call::Call& call, std::string_view text);

/// Whether `reply`, as a peer sent it, is an error of that node and not of its store. The peer
/// protocol has only the text to say so. PeerLink reads it once and sets the typed failure.
bool is_error_of_node(std::string_view reply) noexcept;

}  // namespace kvferry::ring

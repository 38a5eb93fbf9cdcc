// Why a node of the ring has not done what it was asked, and what clients are told then.
//
// Texts are those of Netflix Dynomite, byte for byte, since clients and tools look for them.
// Source:    observed on running nodes.
// Threads:   pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kvferry::cluster {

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

/// Whether `reply`, an error, is the word of a node of the ring about itself or others,
/// and not that of its store.
bool is_word_of_ring(std::string_view reply) noexcept;

}  // namespace kvferry::cluster

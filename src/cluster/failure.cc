#include "cluster/failure.h"

#include <algorithm>
#include <array>

namespace kvferry::cluster {

std::string_view text_of(Failure failure) noexcept {
  switch (failure) {
    case Failure::NotConnected:
      return "Peer: Peer Node is not connected";
    case Failure::Down:
      return "Peer: Peer Node is down";
    case Failure::Lost:
      return "Peer: Peer Node refused connection";
    case Failure::NoStore:
      return "Storage: Datastore refused connection";
    case Failure::Refused:
      return "Dynomite: Dynomite's current state does not allow this request";
    case Failure::None:
    case Failure::Declined:
      break;
  }
  return {};
}

std::string_view name_of(Failure failure) noexcept {
  constexpr std::array<std::string_view, 7> kFailures = {
      "none", "not_connected", "down", "lost", "no_store", "refused", "declined"};
  return kFailures.at(static_cast<std::size_t>(failure));
}

std::string redis_error(std::string_view text) {
  return std::string("-ERR ").append(text).append("\r\n");
}

std::string memcache_error(std::string_view text) {
  return std::string("SERVER_ERROR ").append(text).append("\r\n");
}

bool is_word_of_ring(std::string_view reply) noexcept {
  constexpr std::array<std::string_view, 2> kErrors = {"-ERR ", "SERVER_ERROR "};
  constexpr std::array<std::string_view, 4> kSources = {
      "Peer: ", "Storage: ", "Dynomite: ", "unknown: "};
  const auto* const error = std::ranges::find_if(
      kErrors, [&](std::string_view begin) { return reply.starts_with(begin); });
  if (error == kErrors.end()) {
    return false;
  }
  reply.remove_prefix(error->size());
  return std::ranges::any_of(kSources,
                             [&](std::string_view source) { return reply.starts_with(source); });
}

}  // namespace kvferry::cluster

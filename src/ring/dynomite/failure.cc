#include "ring/dynomite/failure.h"

#include <algorithm>
#include <array>

namespace kvferry::ring {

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

call::Failure to_call_failure(Failure failure) noexcept {
  using call::FailureKind;
  switch (failure) {
    case Failure::NotConnected:
      return call::not_sent(FailureKind::ConnectRefused);
    case Failure::Down:
    case Failure::Refused:
      return call::not_sent(FailureKind::Down);
    case Failure::Lost:
    case Failure::NoStore:
      return call::outcome_unknown(FailureKind::Closed);
    case Failure::None:
    case Failure::Declined:
      break;
  }
  return call::outcome_unknown(FailureKind::Rejected);
}

Failure peer_failure_of(call::Failure failure) noexcept {
  if (!failure) {
    return Failure::None;
  }
  if (failure.may_have_run) {
    return failure.kind == call::FailureKind::Rejected ? Failure::Declined : Failure::Lost;
  }
  return failure.kind == call::FailureKind::Down ? Failure::Down : Failure::NotConnected;
}

bool is_store_outage(call::Failure failure, bool is_redis) noexcept {
  using call::FailureKind;
  const bool has_own_code = failure.kind == FailureKind::Overload ||
                            failure.kind == FailureKind::BadReply ||
                            failure.kind == FailureKind::Rejected;
  return failure && !(is_redis && has_own_code);
}

call::Flow fail_call(call::Call& call, std::string_view text, call::Failure failure,
                     bool is_redis) {
  const std::string line = is_redis ? redis_error(text) : memcache_error(text);
  return call.sink->on_reply(call, call::ReplyPart{.bytes = line,
                                                   .code = memcache::ReplyCode::ServerError,
                                                   .is_first = true,
                                                   .is_last = true,
                                                   .origin = call::ReplyOrigin::Failure,
                                                   .failure = failure});
}

void reject_redis(call::Call& call, std::string_view text) {
  call::fail(call, std::string("-").append(text).append("\r\n"),
             call::not_sent(call::FailureKind::Rejected));
}

bool is_error_of_node(std::string_view reply) noexcept {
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

}  // namespace kvferry::ring

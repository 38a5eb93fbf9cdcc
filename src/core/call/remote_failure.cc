#include "core/call/remote_failure.h"

namespace kvferry::call {

Failure remote_failure_of(std::string_view reply) noexcept {
  constexpr std::string_view kMarker = " kvferry: ";
  // A multi-key command that failed on some shards quotes the first shard's error after this.
  constexpr std::string_view kCause = "; first failure: ";

  if (reply.starts_with('-')) {
    reply.remove_prefix(1);
  }
  const std::string_view code = reply.substr(0, reply.find_first_of(" \r"));
  if (!reply.substr(code.size()).starts_with(kMarker)) {
    return {};
  }
  std::string_view cause = reply;
  if (const std::size_t at = reply.find(kCause);
      code == "PARTIAL" && at != std::string_view::npos) {
    cause.remove_prefix(at + kCause.size());
  }
  const auto has_code = [cause, kMarker](std::string_view wanted) {
    return cause.starts_with(wanted) && cause.substr(wanted.size()).starts_with(kMarker);
  };
  if (has_code("UNAVAIL") || has_code("SERVER_ERROR")) {
    return outcome_unknown(FailureKind::Down);
  }
  if (has_code("TIMEOUT")) {
    return outcome_unknown(FailureKind::Timeout);
  }
  return outcome_unknown(has_code("OVERLOAD") ? FailureKind::Overload : FailureKind::Rejected);
}

}  // namespace kvferry::call

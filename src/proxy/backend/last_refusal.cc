#include "proxy/backend/last_refusal.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

namespace kvferry::backend {
namespace {

constexpr std::array<std::string_view, 8> kRefusalCodes = {
    "OOM", "MISCONF", "READONLY", "NOREPLICAS", "MASTERDOWN", "CLUSTERDOWN", "LOADING", "BUSY"};

std::string_view code_of_error_reply(std::string_view error) {
  if (error.starts_with("SERVER_ERROR out of memory")) {
    return "OOM";
  }
  // Redis 6 puts the error of a script's command at the end of its own.
  if (error.starts_with("-ERR Error running script")) {
    const std::size_t inner = error.find(" -");
    error.remove_prefix(inner == std::string_view::npos ? 0 : inner + 1);
  }
  return error.starts_with('-') ? error.substr(1, error.find(' ') - 1) : std::string_view();
}

}  // namespace

void LastRefusal::note(std::string_view error, base::SteadyTime now) noexcept {
  const auto* const code = std::ranges::find(kRefusalCodes, code_of_error_reply(error));
  if (code != kRefusalCodes.end()) {
    const auto at_ms = static_cast<std::uint64_t>(now.time_since_epoch() / base::Millis(1));
    word_.set((at_ms * kRefusalCodes.size()) +
              static_cast<std::uint64_t>(code - kRefusalCodes.begin()));
  }
}

std::optional<LastRefusal::Refusal> LastRefusal::get() const noexcept {
  const std::uint64_t word = word_.get();
  if (word == 0) {
    return std::nullopt;
  }
  const base::Millis at(static_cast<std::int64_t>(word / kRefusalCodes.size()));
  return Refusal{.code = kRefusalCodes[word % kRefusalCodes.size()], .at = base::SteadyTime(at)};
}

}  // namespace kvferry::backend

#include "pool/redis/scan_cursor.h"

#include <charconv>
#include <system_error>

namespace kvferry::pool {

std::optional<std::uint64_t> ScanCursor::read(std::string_view text) noexcept {
  std::uint64_t number = 0;
  const char* const end = text.data() + text.size();
  // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): the end goes with it.
  const auto [stop, error] = std::from_chars(text.data(), end, number);
  return error == std::errc{} && stop == end ? std::optional(number) : std::nullopt;
}

ScanCursor ScanCursor::of(std::uint64_t number) noexcept {
  return {.backend_cursor = number & kBackendCursorMax,
          .shard = static_cast<std::uint32_t>((number >> kShardShift) & (kShardsMax - 1)),
          .fingerprint = static_cast<std::uint32_t>(number >> kFingerprintShift)};
}

}  // namespace kvferry::pool

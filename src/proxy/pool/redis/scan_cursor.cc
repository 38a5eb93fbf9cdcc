#include "proxy/pool/redis/scan_cursor.h"

#include "core/base/number_text.h"

namespace kvferry::pool {

std::optional<std::uint64_t> ScanCursor::read(std::string_view text) noexcept {
  return base::to_number(text);
}

ScanCursor ScanCursor::of(std::uint64_t number) noexcept {
  return {.backend_cursor = number & kBackendCursorMax,
          .shard = static_cast<std::uint32_t>((number >> kShardShift) & (kShardsMax - 1)),
          .fingerprint = static_cast<std::uint32_t>(number >> kFingerprintShift)};
}

}  // namespace kvferry::pool

// ScanCursor is the SCAN cursor that the clients of a pool with several shards receive.
//
//   bit  52..................48 47.............38 37........................0
//        fingerprint (0 to 30)  shard ordinal     the backend's own cursor
//        31                     the number of a stored position (scan_positions.h)
//
// Shards are visited in the order of their labels, so that all proxies agree. The fingerprint is a
// hash of that list, and reveals a cursor from a different list. The cursor 0 starts and ends a
// scan. A cursor stays below 2^53, because JavaScript clients hold it in a double.
//
// Threads: values and pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace kvferry::pool {

struct ScanCursor {
  static constexpr unsigned kShardShift = 38;
  static constexpr unsigned kFingerprintShift = 48;
  static constexpr std::uint64_t kNumberMax = (std::uint64_t{1} << 53U) - 1;
  static constexpr std::uint64_t kBackendCursorMax = (std::uint64_t{1} << kShardShift) - 1;
  static constexpr std::uint32_t kShardsMax = 1U << (kFingerprintShift - kShardShift);
  static constexpr std::uint32_t kFingerprints = 31;
  /// This fingerprint means that the other bits are the number of a stored position.
  static constexpr std::uint32_t kKept = 31;

  std::uint64_t backend_cursor = 0;
  std::uint32_t shard = 0;
  std::uint32_t fingerprint = 0;

  /// Parses all of `text` as an unsigned 64-bit number, as a server does.
  static std::optional<std::uint64_t> read(std::string_view text) noexcept;
  /// Decodes `number`, which is at most kNumberMax.
  static ScanCursor of(std::uint64_t number) noexcept;
  static std::uint64_t of_kept(std::uint64_t position) noexcept {
    return position | (std::uint64_t{kKept} << kFingerprintShift);
  }

  /// Whether both values fit into their bit fields.
  static bool fits(std::uint64_t backend_cursor, std::uint32_t shard) noexcept {
    return backend_cursor <= kBackendCursorMax && shard < kShardsMax;
  }
  bool is_kept() const noexcept { return fingerprint == kKept; }
  /// Returns the number of the stored position, if is_kept().
  std::uint64_t position() const noexcept {
    return backend_cursor | (std::uint64_t{shard} << kShardShift);
  }
  std::uint64_t number() const noexcept {
    return position() | (std::uint64_t{fingerprint} << kFingerprintShift);
  }
  friend bool operator==(const ScanCursor&, const ScanCursor&) = default;
};

}  // namespace kvferry::pool

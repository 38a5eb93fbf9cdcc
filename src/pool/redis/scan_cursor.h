// ScanCursor: what a client of a pool of several shards gets as the cursor of SCAN.
//
//   bit  52..................48 47.............38 37........................0
//        fingerprint (0 to 30)  shard ordinal     the backend's own cursor
//        31                     number of a position that is kept here (scan_positions.h)
//
// Shards are visited one after another, in the order of their labels, so that all proxies agree.
// The fingerprint is that of the list of labels: a cursor that was made for another list is told
// apart. 0 begins, and ends. A cursor stays below 2^53, because JavaScript clients hold it
// in a double.
// Source:    our own layout.
// Threads:   values and pure functions.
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
  /// In the place of a fingerprint: the other bits are the number of a position.
  static constexpr std::uint32_t kKept = 31;

  std::uint64_t backend_cursor = 0;
  std::uint32_t shard = 0;
  std::uint32_t fingerprint = 0;

  /// Reads a cursor as a server does: all of `text`, up to 64 bits without a sign.
  static std::optional<std::uint64_t> read(std::string_view text) noexcept;
  /// Decodes `number`, which is at most kNumberMax.
  static ScanCursor of(std::uint64_t number) noexcept;
  static std::uint64_t of_kept(std::uint64_t position) noexcept {
    return position | (std::uint64_t{kKept} << kFingerprintShift);
  }

  /// Whether the layout has room for these.
  static bool fits(std::uint64_t backend_cursor, std::uint32_t shard) noexcept {
    return backend_cursor <= kBackendCursorMax && shard < kShardsMax;
  }
  bool is_kept() const noexcept { return fingerprint == kKept; }
  /// Of one that is_kept().
  std::uint64_t position() const noexcept {
    return backend_cursor | (std::uint64_t{shard} << kShardShift);
  }
  std::uint64_t number() const noexcept {
    return position() | (std::uint64_t{fingerprint} << kFingerprintShift);
  }
  friend bool operator==(const ScanCursor&, const ScanCursor&) = default;
};

}  // namespace kvferry::pool

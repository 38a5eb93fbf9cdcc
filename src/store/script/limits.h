// The limits at which a script is stopped, and its writes are undone.
//
// Threads: These are constants and a pure function.
#pragma once

#include <algorithm>
#include <cstddef>

#include "core/base/clock.h"

namespace kvferry::script {

/// This limit counts CPU time, so that a busy machine stops no script. It is below the time after
/// which a ring replaces a busy leader.
inline constexpr base::Millis kCpuTimeMax{500};
/// This limit also counts the waits for a disk.
inline constexpr base::Millis kElapsedTimeMax{5'000};

/// The old values of the keys that a script writes may take this much, and so may its messages.
inline constexpr std::size_t kUndoBytesMax = std::size_t{256} << 20;
inline constexpr std::size_t kMessageBytesMax = std::size_t{16} << 20;

/// Returns how much memory a script may take in a store whose items have up to `item_bytes_max`.
/// The ceiling keeps all lengths in cjson below 2^31.
constexpr std::size_t memory_bytes_max(std::size_t item_bytes_max) noexcept {
  constexpr std::size_t kBaseBytes = std::size_t{64} << 20;
  constexpr std::size_t kLargestItems = 4;
  constexpr std::size_t kCeilingBytes = std::size_t{256} << 20;
  return std::min(kCeilingBytes, kBaseBytes + (kLargestItems * item_bytes_max));
}

}  // namespace kvferry::script

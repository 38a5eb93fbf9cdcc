// OutputRoom decides how much output a Redis client may leave unread before back-pressure stops its
// requests.
//
// A slow reader gets a fixed window. But many libraries write a whole pipeline before they read the
// first reply, and Redis buffers all replies for them. Back-pressure would deadlock such a client,
// so its allowance grows while it sends and does not read:
//
//   window --still sending, nothing read since the last check--> doubled, up to a limit
//     ^------------------------- the client has read ---------------------/
//
// Threads: It is used on one worker.
#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>

#include "core/base/clock.h"
#include "core/base/memory_budget.h"

namespace kvferry::front {

/// The interval between checks of a client under back-pressure.
inline constexpr base::Millis kRoomLookInterval{50};
/// The most that one client may leave unread if there is no memory limit.
inline constexpr std::size_t kOutputRoomBytesMax = std::size_t{256} << 20;
/// While more than this part of the memory limit is in use, every client has only its window. The
/// rest of the limit thus stays free for clients that read, however many others do not.
inline constexpr std::size_t kRoomMemoryPercent = 50;
/// Up to this part of the limit, a reply is still buffered if other clients wait behind it. From
/// three quarters on, their large merges would fail.
inline constexpr std::size_t kSpillMemoryPercent = 70;
inline constexpr std::size_t kWholePercent = 100;

inline bool is_memory_above(const base::MemoryBudget& budget, std::size_t percent) {
  return budget.limit_bytes() != 0 &&
         budget.used_bytes() > budget.limit_bytes() / kWholePercent * percent;
}

class OutputRoom {
 public:
  explicit OutputRoom(std::size_t window_bytes) noexcept
      : window_bytes_(window_bytes), bytes_(window_bytes) {}

  /// Returns how much output the client may leave unread now.
  std::size_t bytes() const noexcept { return bytes_; }
  /// Returns to the window. Call it when the client has read nearly all its output.
  void reset() noexcept {
    bytes_ = window_bytes_;
    seen_bytes_ = 0;
  }
  /// Checks a client under back-pressure. Returns true if its requests may continue.
  bool look(std::size_t unread_bytes, bool is_sending, std::size_t bytes_max) noexcept {
    const bool has_read = unread_bytes < std::exchange(seen_bytes_, unread_bytes);
    if (has_read || !is_sending || bytes_ >= bytes_max) {
      return false;
    }
    bytes_ = std::min(bytes_max, 2 * std::max(bytes_, unread_bytes));
    return bytes_ > unread_bytes;
  }

 private:
  std::size_t window_bytes_;
  std::size_t bytes_;
  std::size_t seen_bytes_ = 0;  // The unread bytes at the last check.
};

}  // namespace kvferry::front

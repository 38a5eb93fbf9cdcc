// OutputRoom: how much of its replies a client of Redis may leave unread before its requests wait.
//
// A slow reader gets a window. But many libraries write a whole pipeline before they read its first
// reply, and a server keeps all replies for them. Such a client stands still until its bytes are
// taken; if we waited for it to read, neither would ever go on. So the room grows for a client that
// sends and reads nothing:
//
//   window --still sends, has read nothing since the last look--> twice as much, up to a limit
//     ^---------------------------- it has read --------------------------/
//
// Threads: values; one worker.
#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/clock.h"

namespace kvferry::front {

/// Between two looks at a client that waits.
inline constexpr base::Millis kRoomLookInterval{50};
/// The most that one client may leave unread where memory has no limit.
inline constexpr std::size_t kOutputRoomBytesMax = std::size_t{256} << 20;
/// While more than this part of the memory limit is in use, every client has only its window. The
/// rest of the limit thus stays free for clients that read, however many others do not.
inline constexpr std::size_t kRoomMemoryPercent = 50;
/// Up to this part of the limit, replies that were already requested are still buffered.
inline constexpr std::size_t kSpillMemoryPercent = 75;

class OutputRoom {
 public:
  explicit OutputRoom(std::size_t window_bytes) noexcept
      : window_bytes_(window_bytes), bytes_(window_bytes) {}

  std::size_t bytes() const noexcept { return bytes_; }
  /// It has read nearly all.
  void reset() noexcept {
    bytes_ = window_bytes_;
    seen_bytes_ = 0;
  }
  /// A look at a client that waits with `unread_bytes`. True: it may go on.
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
  std::size_t seen_bytes_ = 0;  // Unread at the last look.
};

}  // namespace kvferry::front

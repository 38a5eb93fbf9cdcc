// FramePool allocates frames, the fixed-size blocks that hold all of the store's data.
//
// A frame is aligned to its size, so masking any address in it gives its header. Frames are cut
// from larger mappings. Releasing a frame returns its pages to the system at once, and keeps its
// address for reuse.
//
// Threads: any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <vector>

namespace kvferry::store {

inline constexpr std::size_t kFrameBytes = std::size_t{64} * 1024;
/// The size of one mapping, which is a huge page on most systems.
inline constexpr std::size_t kExtentBytes = std::size_t{2} * 1024 * 1024;
static_assert(kExtentBytes % kFrameBytes == 0);

class FramePool {
 public:
  FramePool() = default;
  FramePool(const FramePool&) = delete;
  FramePool& operator=(const FramePool&) = delete;
  /// Unmaps all frames, including those that are still in use.
  ~FramePool();

  /// Returns an uninitialised frame, or null if the system has no memory.
  void* acquire() noexcept;
  /// Takes back a frame that acquire() of this pool has returned. Its contents are lost.
  void release(void* frame) noexcept;

 private:
  bool add_extent() noexcept;

  std::mutex mutex_;
  std::vector<void*> free_;     // Frames without pages.
  std::vector<void*> extents_;  // What to unmap at the end.
};

/// Returns the start of the frame that contains `address`.
inline void* frame_of(const void* address) noexcept {
  // NOLINTNEXTLINE(performance-no-int-to-ptr): frames are aligned to their size
  return reinterpret_cast<void*>(reinterpret_cast<std::uintptr_t>(address) & ~(kFrameBytes - 1));
}

}  // namespace kvferry::store

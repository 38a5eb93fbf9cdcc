// A Segment is a frame to which records are appended.
// A frame is a block of kFrameBytes that is aligned to its size, and a record holds one item.
//
//   frame: | segment header | record | record | ... | unused |
//                                                   ^ end_bytes
//
// A queue is a FIFO of segments, of which only the newest is open. Eviction walks the oldest.
// Removed records stay in place as dead space. Closed segments are indexed by their live share, so
// that compaction finds the emptiest at once, and are freed when they have no live record.
//
// Threads: the caller holds the shard's lock.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>

#include "core/base/intrusive_list.h"
#include "store/cache/frame_pool.h"
#include "store/cache/record.h"

namespace kvferry::store {

/// The queues of S3-FIFO. New items enter Small, and items that were used again move to Main.
/// With a flash log, values that can move to it wait in Movable, and their stubs live in Main.
enum class QueueName : std::uint8_t { Small, Main, Movable };
inline constexpr std::size_t kQueueCount = 3;

/// Later than every exptime.
inline constexpr std::uint32_t kNoExptime = std::numeric_limits<std::uint32_t>::max();

struct FifoTag;
struct LiveTag;

/// A segment is in its queue's list and, once closed, in one list of the LivenessIndex.
struct Segment : base::ListHook<FifoTag>, base::ListHook<LiveTag> {
  Segment(QueueName name, std::uint16_t segment_generation) noexcept
      : generation(segment_generation), queue(name) {}

  static Segment& of(const Record& record) noexcept {
    return *static_cast<Segment*>(frame_of(&record));
  }
  Record* record_at(std::size_t at) noexcept {
    return reinterpret_cast<Record*>(reinterpret_cast<char*>(this) + at);
  }
  std::size_t room_bytes() const noexcept { return kFrameBytes - end_bytes; }
  /// Lowers exptime_min if necessary. Call it when a record gets an exptime.
  void note_exptime(base::Instant exptime) noexcept {
    if (exptime != base::kNever && exptime.get() < exptime_min) {
      exptime_min = exptime.get();
    }
  }

  std::uint32_t end_bytes = kSegmentHeadBytes;
  std::uint32_t live_bytes = 0;
  std::uint32_t exptime_min = kNoExptime;  // The earliest expiry, rounded up to seconds.
  std::uint32_t number = 0;                // In the table of the shard.
  std::uint32_t opened_at = 0;             // In seconds, as of the last maintain().
  std::uint32_t drops_seen = 0;            // flash::Log::drop_count() when it was last crawled.
  std::uint16_t generation = 0;  // Its records are younger than the flushes up to this one.
  QueueName queue;
  bool is_open = true;
  bool is_walked = false;       // Eviction has started here, so compaction skips it.
  bool has_pieces = false;      // It has received the record of a large value.
  std::uint8_t live_class = 0;  // Its list in the LivenessIndex, while closed.

  static constexpr std::uint32_t kSegmentHeadBytes = 64;
};
static_assert(sizeof(Segment) <= Segment::kSegmentHeadBytes);
static_assert(kRecordBytesMax * 4 < kFrameBytes, "the end of a segment would be wasted");

using SegmentFifo = base::List<Segment, FifoTag>;

/// One queue: its segments from the oldest to the newest.
struct SegmentQueue {
  SegmentFifo segments;
  Segment* open = nullptr;       // Where records are appended; the newest.
  Segment* walked = nullptr;     // Where eviction is, if that is still the oldest.
  std::size_t walked_bytes = 0;  // The offset in that segment.
  std::size_t segment_count = 0;
  std::size_t piece_bytes = 0;  // The size of the items' pieces.
  std::size_t live_bytes = 0;   // The size of the live records and pieces.
  std::size_t item_count = 0;

  /// Returns the memory that evicting the whole queue would free.
  std::size_t footprint_bytes() const noexcept { return segment_count * kFrameBytes + piece_bytes; }
};

/// Groups closed segments by their live share, in eighths of a frame.
class LivenessIndex {
 public:
  ~LivenessIndex() {
    for (auto& list : lists_) {
      while (list.pop_front() != nullptr) {
      }
    }
  }

  void add(Segment& segment) noexcept {
    segment.live_class = class_of(segment);
    lists_[segment.live_class].push_back(segment);
  }
  /// Call after live_bytes of a closed segment has changed.
  void update(Segment& segment) noexcept {
    if (class_of(segment) != segment.live_class) {
      remove(segment);
      add(segment);
    }
  }
  static void remove(Segment& segment) noexcept {
    static_cast<base::ListHook<LiveTag>&>(segment).unlink();
  }
  /// Returns a segment of the emptiest group, if it is less than `eighths_max` eighths live, or
  /// null.
  /// `eighths_max` must be at most 8.
  Segment* emptiest(std::size_t eighths_max) noexcept {
    for (std::size_t i = 0; i < eighths_max; ++i) {
      if (Segment* segment = lists_[i].front(); segment != nullptr) {
        return segment;
      }
    }
    return nullptr;
  }

 private:
  static constexpr std::size_t kClasses = 8;
  static std::uint8_t class_of(const Segment& segment) noexcept {
    return static_cast<std::uint8_t>(std::size_t{segment.live_bytes} * kClasses / kFrameBytes);
  }
  std::array<base::List<Segment, LiveTag>, kClasses> lists_;
};

}  // namespace kvferry::store

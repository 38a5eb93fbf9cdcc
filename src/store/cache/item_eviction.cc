// The part of ItemSpace that frees memory by eviction, compaction and expiry.
#include <algorithm>
#include <utility>

#include "store/cache/item_space.h"
#include "store/flash/log.h"

namespace kvferry::store {

namespace {

/// These frames are reserved for moving records, so that walks and compaction work when memory is
/// full. Each queue's walk and one compaction can each hold a half-filled frame.
constexpr std::size_t kFramesReservedMin = 2;
constexpr std::size_t kFramesReservedMax = 4;
constexpr std::size_t kFramesPerReserved = 64;
/// Movable values are evicted only above this share. Below it, other items are filling the memory.
constexpr std::size_t kMovablePercent = 25;
/// As in memcached, an item counts as active after this many uses.
constexpr unsigned kUsesOfActive = 2;
/// After each so many records, a search for memory demands one more use of the items that it
/// spares. The count of uses ends at 3, so the fourth part of a search evicts whatever it meets.
constexpr std::size_t kWalkMax = 4096;
/// A segment is not worth compacting if more than this many eighths of it are live.
constexpr std::size_t kCompactEighthsMax = 5;
/// These limit the work of one maintain() in each shard.
constexpr std::size_t kCrawlSegmentsMax = 4;
constexpr std::size_t kCrawlHeadsMax = 128;
constexpr std::size_t kShrinkFramesMax = 64;
constexpr std::size_t kPieceMovesMax = 128;
/// Large values are packed if the free pieces between them take more than this part of the memory.
constexpr std::size_t kFreePiecesDivisor = 32;
/// Each maintain() releases 1/kDemandDecayDivisor of the frames kept for large writes, rounded up.
constexpr std::size_t kDemandDecayDivisor = 8;

}  // namespace

std::size_t ItemSpace::frames_reserved() const noexcept {
  return std::clamp(frames_max_ / kFramesPerReserved, kFramesReservedMin, kFramesReservedMax);
}

std::size_t ItemSpace::frames_available() const noexcept {
  const std::size_t allowed = frames_allowed();
  return free_count_ + (allowed > frames_held_ ? allowed - frames_held_ : 0);
}

void* ItemSpace::try_acquire_frame(Purpose purpose) noexcept {
  if (log_ != nullptr && purpose == Purpose::Growth) {
    request_demotion();
    overdraw();
  }
  if (frames_available() <= (purpose == Purpose::Moving ? 0 : frames_reserved())) {
    return nullptr;
  }
  if (free_ != nullptr) {
    FreeFrame* const frame = free_;
    free_ = frame->next;
    --free_count_;
    free_low_ = std::min(free_low_, free_count_);
    return frame;
  }
  void* frame = frames_.acquire();
  if (frame != nullptr) {
    ++frames_held_;
  }
  return frame;
}

Piece* ItemSpace::acquire_piece(base::Instant now) noexcept {
  Walk walk;
  for (;;) {
    if (Piece* piece = pieces_.try_acquire(); piece != nullptr) {
      return piece;
    }
    if (void* frame = try_acquire_frame(Purpose::Growth); frame != nullptr) {
      pieces_.add_frame(frame);
    } else if (!reclaim(walk, now)) {
      return nullptr;
    }
  }
}

bool ItemSpace::reclaim(Walk& walk, base::Instant now) noexcept {
  if (compact(now)) {
    return true;
  }
  SegmentQueue* const from = queue_to_evict();
  return is_evicting_ && from != nullptr && walk_next(*from, walk, now);
}

SegmentQueue* ItemSpace::queue_to_evict() noexcept {
  SegmentQueue& small = queue(QueueName::Small);
  SegmentQueue& main = queue(QueueName::Main);
  SegmentQueue& movable = queue(QueueName::Movable);
  if (!movable.segments.empty() &&
      (movable.live_bytes > frames_max_ * kFrameBytes / 100 * kMovablePercent ||
       movable.live_bytes / 2 > small.live_bytes + main.live_bytes ||
       (small.segments.empty() && main.segments.empty()))) {
    return &movable;
  }
  if (small.segments.empty()) {
    return main.segments.empty() ? nullptr : &main;
  }
  const auto small_max = static_cast<std::size_t>(balance_.small_share() * memory_bytes_);
  return main.segments.empty() || small.footprint_bytes() > small_max ? &small : &main;
}

bool ItemSpace::walk_next(SegmentQueue& from, Walk& walk, base::Instant now) noexcept {
  Segment* const segment = from.segments.front();
  if (segment == nullptr) {
    return false;
  }
  if (from.walked != segment) {
    // Exclude the segment from compaction, which would requeue its remaining records as if they
    // were new.
    LivenessIndex::remove(*segment);
    segment->is_walked = true;
    from.walked = segment;
    from.walked_bytes = Segment::kSegmentHeadBytes;
  }
  while (from.walked_bytes < segment->end_bytes) {
    Record& record = *segment->record_at(from.walked_bytes);
    from.walked_bytes += record.total_bytes();
    ++walk.records;
    if (!record.has(kDead)) {
      judge(record, 1 + walk.records / kWalkMax, now);
      return true;
    }
  }
  // All records are dead now. This must be the open segment, because a closed one is freed with its
  // last live record.
  KVF_CHECK(segment->is_open && segment->live_bytes == 0);
  close_open_segment(from);
  return true;
}

void ItemSpace::judge(Record& record, std::size_t uses_min, base::Instant now) noexcept {
  const Key key(record.key());
  const Slot slot = index_.find_record(key, record);
  if (remove_if_gone(key, slot, now)) {
    ++counts_.reclaimed;
    return;
  }
  const unsigned uses = slot.uses();
  const QueueName name = Segment::of(record).queue;
  const bool is_new = name == QueueName::Small;
  if (uses >= uses_min && relocate(slot, is_new ? QueueName::Main : name, is_new ? 0 : uses - 1)) {
    ++(is_new ? counts_.moves_to_main : counts_.moves_within_main);
    return;
  }
  if (name != QueueName::Movable) {
    // A stub weighs as much as the value on flash that is lost with it.
    const auto bytes = static_cast<std::uint32_t>(key.bytes.size() + record.value_bytes());
    balance_.on_evicted(key, name, bytes / memory_bytes_, index_.size());
  }
  ++counts_.evictions;
  counts_.evicted_expiring += record.exptime() != base::kNever ? 1 : 0;
  counts_.evicted_unfetched += record.has(kFetched) ? 0 : 1;
  counts_.evicted_active += uses >= kUsesOfActive ? 1 : 0;
  if (observer_ != nullptr && observer_->wants()) [[unlikely]] {
    observer_->on_evicted(
        EvictedItem{.key = record.key(),
                    .value_bytes = static_cast<std::uint32_t>(record.value_bytes()),
                    .idle_seconds = record.idle_seconds(now),
                    .exptime = record.exptime(),
                    .was_fetched = record.has(kFetched)},
        now);
  }
  remove(key, slot);
}

bool ItemSpace::compact(base::Instant now) noexcept {
  if (frames_available() == 0) {
    return false;
  }
  Segment* const segment = liveness_.emptiest(kCompactEighthsMax);
  return segment != nullptr && compact_segment(*segment, now);
}

bool ItemSpace::compact_segment(Segment& segment, base::Instant now) noexcept {
  const QueueName name = segment.queue;
  std::size_t at = Segment::kSegmentHeadBytes;
  // Count the remaining bytes locally, because moving the last record frees the segment.
  for (std::size_t left = segment.live_bytes; left > 0;) {
    Record& record = *segment.record_at(at);
    const std::size_t bytes = record.total_bytes();
    at += bytes;
    if (record.has(kDead)) {
      continue;
    }
    left -= bytes;
    const Key key(record.key());
    const Slot slot = index_.find_record(key, record);
    if (!remove_if_gone(key, slot, now) && !relocate(slot, name, slot.uses())) {
      return false;
    }
  }
  ++counts_.compacted_segments;
  return true;
}

void ItemSpace::pack_pieces(Record& record) noexcept {
  Piece* first = record.first_piece();
  if (first->readers != 0) {
    return;
  }
  for (Piece** link = &first; *link != nullptr && piece_moves_left_ != 0; link = &(*link)->next) {
    if (Piece* const copy = pieces_.copy_to_pack(**link); copy != nullptr) {
      --piece_moves_left_;
      if (void* const frame = pieces_.release(std::exchange(*link, copy)); frame != nullptr) {
        keep_frame(frame);
      }
    }
  }
  record.set_first_piece(first);
}

void ItemSpace::maintain(base::Instant now) noexcept {
  maintained_at_ = now.seconds_part();
  demand_frames_ -= (demand_frames_ + kDemandDecayDivisor - 1) / kDemandDecayDivisor;
  crawl(now);
  if (void* const frame = index_.release_frame(); frame != nullptr) {
    keep_frame(frame);
  }
  shrink(now);
}

void ItemSpace::crawl(base::Instant now) noexcept {
  const std::uint32_t drops = flash_items_ > 0 ? log_->drop_count() : 0;
  const bool should_pack =
      pieces_.free_count() / kPiecesPerFrame > frames_max_ / kFreePiecesDivisor;
  piece_moves_left_ = should_pack ? kPieceMovesMax : 0;
  std::size_t walked = 0;
  for (std::size_t heads = 0; heads < kCrawlHeadsMax && walked < kCrawlSegmentsMax; ++heads) {
    if (crawled_ == nullptr) {
      crawled_queue_ =
          static_cast<QueueName>((static_cast<std::size_t>(crawled_queue_) + 1) % kQueueCount);
      crawled_ = queue(crawled_queue_).segments.front();
      continue;
    }
    Segment& segment = *crawled_;
    const bool may_have_lost =
        drops != 0 && segment.queue == QueueName::Main && segment.drops_seen != drops;
    if (segment.exptime_min <= now.seconds_part() || segment.generation != generation_ ||
        may_have_lost || (segment.has_pieces && piece_moves_left_ != 0)) {
      segment.drops_seen = drops;
      crawl_segment(segment, now);
      ++walked;
    }
    if (crawled_ == &segment) {
      crawled_ = queue(crawled_queue_).segments.next(segment);
    }
  }
}

void ItemSpace::crawl_segment(Segment& segment, base::Instant now) noexcept {
  std::uint32_t exptime_min = kNoExptime;
  std::size_t at = Segment::kSegmentHeadBytes;
  for (std::size_t left = segment.live_bytes; left > 0;) {
    Record& record = *segment.record_at(at);
    const std::size_t bytes = record.total_bytes();
    at += bytes;
    if (record.has(kDead)) {
      continue;
    }
    left -= bytes;
    ++counts_.crawler_items_checked;
    if (is_expired(record, now) || is_flushed(record) || is_lost(record)) {
      ++counts_.crawler_reclaimed;
      const Key key(record.key());
      remove_if_gone(key, index_.find_record(key, record), now);
      continue;
    }
    if (const base::Instant exptime = record.exptime(); exptime != base::kNever) {
      exptime_min = std::min(exptime_min, exptime.get());
    }
    if (piece_moves_left_ != 0 && record.has(kLarge)) {
      pack_pieces(record);
    }
  }
  // If a closed segment has lost its last record, it has been freed, and crawled_ has moved on.
  if (crawled_ == &segment) {
    segment.exptime_min = exptime_min;
    // Its remaining records belong to databases that have not been flushed.
    flushed_segments_ -= std::exchange(segment.generation, generation_) != generation_ ? 1U : 0U;
  }
}

void ItemSpace::shrink(base::Instant now) noexcept {
  Walk walk;
  std::size_t returned = 0;
  while (frames_held_ > frames_allowed() && returned < kShrinkFramesMax) {
    // Keep the spare frames, or the stubs of values that move to flash would evict items.
    if (can_expect_demotion() && free_count_ <= spare_frames()) {
      free_low_ = free_count_;
      return;
    }
    if (return_free_frame()) {
      ++returned;
    } else if (!reclaim(walk, now)) {
      break;
    }
  }
  // Frames that stayed free since the last call are not needed, so return half of them.
  const std::size_t kept = frames_reserved();
  const std::size_t idle = free_low_ > kept ? (free_low_ - kept + 1) / 2 : 0;
  for (std::size_t i = 0; i < std::min(idle, kShrinkFramesMax); ++i) {
    return_free_frame();
  }
  free_low_ = free_count_;
}

bool ItemSpace::return_free_frame() noexcept {
  if (free_ == nullptr) {
    return false;
  }
  FreeFrame* const frame = free_;
  free_ = frame->next;
  --free_count_;
  --frames_held_;
  frames_.release(frame);
  return true;
}

/// Removes all flushed items, so that the numbers of generations can be used again.
void ItemSpace::restart_generations() noexcept {
  for (SegmentQueue& each : queues_) {
    for (crawled_ = each.segments.front(); crawled_ != nullptr;) {
      Segment& segment = *crawled_;
      crawl_segment(segment, base::kLongAgo);
      if (crawled_ == &segment) {
        segment.generation = 0;
        crawled_ = each.segments.next(segment);
      }
    }
  }
  generation_ = 0;
  flushed_at_ = {};
}

}  // namespace kvferry::store

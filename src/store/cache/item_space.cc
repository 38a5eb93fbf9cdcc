#include "store/cache/item_space.h"

#include <algorithm>
#include <cstring>
#include <limits>
#include <memory>
#include <utility>

namespace kvferry::store {

ItemSpace::ItemSpace(FramePool& frames, Transit& transit, std::size_t frames_max, bool is_evicting)
    : frames_(frames),
      transit_(transit),
      is_evicting_(is_evicting),
      index_(segments_),
      balance_(frames_max * kFrameBytes) {
  set_frames_max(frames_max);
}

ItemSpace::~ItemSpace() {
  release_all_stubs();
  // The pool unmaps the frames, so the segments only need to be unlinked.
  for (SegmentQueue& each : queues_) {
    while (Segment* segment = each.segments.pop_front()) {
      LivenessIndex::remove(*segment);
    }
  }
}

Slot ItemSpace::find(const Key& key, base::Instant now) noexcept {
  const Slot slot = index_.find(key);
  return slot && !remove_if_gone(key, slot, now) ? slot : Slot{};
}

bool ItemSpace::remove_if_gone(const Key& key, const Slot& slot, base::Instant now) noexcept {
  const Record& record = slot.record();
  const bool is_out = is_expired(record, now);
  if (!is_out && !is_flushed(record) && !is_lost(record)) {
    return false;
  }
  if (is_out) {
    ++counts_.expired;
    counts_.expired_unfetched += record.has(kFetched) ? 0 : 1;
  }
  remove(key, slot);
  return true;
}

bool ItemSpace::has_room(QueueName name, std::size_t bytes) const noexcept {
  return has_open_room(name, bytes) && !index_.wants_frame();
}

bool ItemSpace::has_open_room(QueueName name, std::size_t bytes) const noexcept {
  const Segment* open = queue(name).open;
  return open != nullptr && open->room_bytes() >= bytes;
}

bool ItemSpace::make_room(QueueName name, std::size_t bytes, base::Instant now) noexcept {
  // Both loops check again after each step, because reclaim() may itself end the need: it frees
  // buckets, and may open a segment with enough room. A further frame would then stay unused.
  Walk walk;
  while (index_.wants_frame()) {
    if (void* frame = try_acquire_frame(Purpose::Growth); frame != nullptr) {
      index_.add_frame(frame);
    } else if (!reclaim(walk, now)) {
      // The index can do without the frame, at the price of longer chains, while it has overflow
      // buckets.
      if (!index_.can_insert()) {
        return false;
      }
      break;
    }
  }
  while (!has_open_room(name, bytes)) {
    if (void* frame = try_acquire_frame(Purpose::Growth); frame != nullptr) {
      open_segment(name, frame);
    } else if (!reclaim(walk, now)) {
      return false;
    }
  }
  return true;
}

Record& ItemSpace::append(QueueName name, const RecordShape& shape) noexcept {
  Record& record = place(name, Record::total_bytes_of(shape),
                         Record::pieces_of(shape.value_bytes) * kPieceTotalBytes);
  record.begin(shape);
  ++counts_.total_items;
  return record;
}

Slot ItemSpace::add(const Key& key, Record& record) noexcept {
  DatabaseStats& database = databases_[base::store_database_of(key.bytes)];
  ++database.items;
  database.expiring_items += record.exptime() != base::kNever ? 1U : 0U;
  note_exptime(record);
  return index_.insert(key, record);
}

void ItemSpace::replace(Slot& slot, Record& record) noexcept {
  Record& old = slot.record();
  count_exptime_change(record, old.exptime());
  note_exptime(record);
  index_.set_record(slot, record);
  release_value(old);
  bury(old);
}

void ItemSpace::remove(const Key& key, const Slot& slot) noexcept {
  watches_.note_change(key);
  Record& record = slot.record();
  if (is_flushed(record)) {
    --hidden_items_;
  } else {
    DatabaseStats& database = databases_[base::store_database_of(key.bytes)];
    --database.items;
    database.expiring_items -= record.exptime() != base::kNever ? 1U : 0U;
  }
  index_.erase(key, slot);
  release_value(record);
  bury(record);
}

void ItemSpace::release_value(const Record& record) noexcept {
  if (record.has(kLarge)) {
    release_chain(record.first_piece());
  } else if (record.is_stub()) [[unlikely]] {
    release_stub(record);
  }
}

Record& ItemSpace::append_successor(Slot& slot, QueueName name, std::size_t value_bytes) noexcept {
  RecordShape shape = slot.record().shape();
  shape.value_bytes = value_bytes;
  Record& record = append(name, shape);
  --counts_.total_items;  // The item only moves, so it does not count as new.
  record.copy_metadata_from(slot.record());
  replace(slot, record);
  return record;
}

Slot ItemSpace::reshape(const Key& key, Slot slot, const RecordShape& shape,
                        base::Instant now) noexcept {
  const QueueName name = Segment::of(slot.record()).queue;
  const std::size_t bytes = Record::total_bytes_of(shape);
  if (!has_room(name, bytes)) {
    slot = make_room(name, bytes, now) ? find(key, now) : Slot{};
    if (!slot) {
      return {};
    }
  }
  Record& old = slot.record();
  Record& record = append(name, shape);
  --counts_.total_items;  // The item only moves, so it does not count as new.
  record.copy_from(old);
  note_exptime(record);
  index_.set_record(slot, record);
  bury(old);
  return slot;
}

void ItemSpace::release_chain(Piece* first) noexcept {
  if (first != nullptr && first->readers > 0) {
    for (const Piece* piece = first; piece != nullptr; piece = next_piece(*piece)) {
      ++first->orphans;
    }
    transit_.add(first->orphans);
    return;
  }
  while (first != nullptr) {
    Piece* const next = next_piece(*first);
    if (void* frame = pieces_.release(first); frame != nullptr) {
      keep_frame(frame);
    }
    first = next;
  }
}

void ItemSpace::drop_reader(Piece* first) noexcept {
  if (--first->readers == 0 && first->orphans != 0) {
    transit_.remove(first->orphans);
    release_chain(first);
  }
}

Record& ItemSpace::place(QueueName name, std::size_t record_bytes,
                         std::size_t pieces_bytes) noexcept {
  SegmentQueue& into = queue(name);
  Segment& segment = *into.open;
  KVF_DCHECK(segment.room_bytes() >= record_bytes);
  Record& record = *segment.record_at(segment.end_bytes);
  segment.end_bytes += static_cast<std::uint32_t>(record_bytes);
  segment.live_bytes += static_cast<std::uint32_t>(record_bytes);
  if (pieces_bytes != 0) {
    segment.has_pieces = true;
    into.piece_bytes += pieces_bytes;
  }
  into.live_bytes += record_bytes + pieces_bytes;
  ++into.item_count;
  return record;
}

void ItemSpace::bury(Record& record) noexcept {
  Segment& segment = Segment::of(record);
  const std::size_t record_bytes = record.total_bytes();
  const std::size_t pieces_bytes = record.pieces_bytes();
  record.set(kDead);
  segment.live_bytes -= static_cast<std::uint32_t>(record_bytes);
  SegmentQueue& from = queue(segment.queue);
  from.piece_bytes -= pieces_bytes;
  from.live_bytes -= record_bytes + pieces_bytes;
  --from.item_count;
  if (segment.is_open) {
    return;
  }
  if (segment.live_bytes == 0) {
    free_segment(segment);
  } else if (!segment.is_walked) {
    liveness_.update(segment);
  }
}

bool ItemSpace::relocate(Slot slot, QueueName name, unsigned uses) noexcept {
  Record& old = slot.record();
  const std::size_t bytes = old.total_bytes();
  if (!has_open_room(name, bytes)) {
    void* frame = try_acquire_frame(Purpose::Moving);
    if (frame == nullptr) {
      return false;
    }
    open_segment(name, frame);
  }
  Record& record = place(name, bytes, old.pieces_bytes());
  std::memcpy(static_cast<void*>(&record), &old, bytes);
  note_exptime(record);
  index_.set_record(slot, record);
  slot.set_uses(uses);
  bury(old);
  return true;
}

void ItemSpace::open_segment(QueueName name, void* frame) noexcept {
  SegmentQueue& into = queue(name);
  close_open_segment(into);
  into.open = std::construct_at(static_cast<Segment*>(frame), name, generation_);
  into.open->opened_at = maintained_at_;
  segments_.add(*into.open);
  into.segments.push_back(*into.open);
  ++into.segment_count;
}

void ItemSpace::close_open_segment(SegmentQueue& from) noexcept {
  Segment* const segment = from.open;
  if (segment == nullptr) {
    return;
  }
  from.open = nullptr;
  segment->is_open = false;
  if (segment->live_bytes == 0) {
    free_segment(*segment);
  } else if (!segment->is_walked) {
    liveness_.add(*segment);
  }
}

void ItemSpace::free_segment(Segment& segment) noexcept {
  SegmentQueue& from = queue(segment.queue);
  if (crawled_ == &segment) {
    crawled_ = from.segments.next(segment);
  }
  if (demoted_ == &segment) {
    demoted_ = from.segments.next(segment);
    demoted_bytes_ = Segment::kSegmentHeadBytes;
  }
  if (from.walked == &segment) {
    from.walked = nullptr;
  }
  LivenessIndex::remove(segment);
  static_cast<base::ListHook<FifoTag>&>(segment).unlink();
  --from.segment_count;
  flushed_segments_ -= segment.generation != generation_ ? 1 : 0;
  segments_.remove(segment);
  segment.~Segment();
  keep_frame(&segment);
}

void ItemSpace::keep_frame(void* frame) noexcept {
  free_ = std::construct_at(static_cast<FreeFrame*>(frame), free_);
  ++free_count_;
}

void ItemSpace::flush(DatabaseChoice database) noexcept {
  ++flushes_;
  if (!has_items(database)) {
    return;
  }
  // Close the open segments, so that no segment holds records of two generations.
  for (SegmentQueue& each : queues_) {
    close_open_segment(each);
  }
  if (generation_ == std::numeric_limits<std::uint16_t>::max()) {
    restart_generations();
  }
  ++generation_;
  flushed_segments_ = 0;
  for (const SegmentQueue& each : queues_) {
    flushed_segments_ += each.segment_count;
  }
  for (std::uint32_t each = 0; each < base::kStoreDatabases; ++each) {
    if (database.value_or(each) == each) {
      flushed_at_[each] = generation_;
      hidden_items_ += std::exchange(databases_[each], {}).items;
    }
  }
}

void ItemSpace::set_frames_max(std::size_t frames_max) {
  frames_max_ = frames_max - std::min(frames_max / 2, frames_of_ghost());
  memory_bytes_ = static_cast<double>(frames_max_ * kFrameBytes);
  segments_.reserve(frames_max);
}

StoreStats ItemSpace::stats() const noexcept {
  StoreStats stats = counts_;
  for (const SegmentQueue& each : queues_) {
    stats.bytes += each.live_bytes;
  }
  stats.flash_items = flash_items_;
  stats.movable_items = queue(QueueName::Movable).item_count;
  stats.movable_bytes = queue(QueueName::Movable).live_bytes;
  stats.curr_items = index_.size();
  stats.hidden_items = hidden_items_;
  stats.databases = databases_;
  stats.limit_maxbytes = (frames_max_ + frames_of_ghost()) * kFrameBytes;
  stats.allocated_bytes = (frames_held_ + frames_of_ghost()) * kFrameBytes;
  stats.index_bytes = index_.frame_count() * kFrameBytes;
  stats.index_buckets = index_.bucket_count();
  stats.generations = flushes_;
  return stats;
}

void ItemSpace::reset_counters() noexcept {
  counts_ = StoreStats{};
}

}  // namespace kvferry::store

#include "store/cache/shard.h"

#include "core/base/check.h"

namespace kvferry::store {
namespace {

bool needs_recache(const ItemView& view, const ReadOptions& options) {
  const base::Instant compared = options.recache_sees_exptime ? view.exptime : view.exptime_before;
  return options.recache_below.has_value() && compared != base::kNever &&
         compared < *options.recache_below;
}

}  // namespace

Shard::Shard(FramePool& frames, const ShardOptions& options)
    : transit_(options.budget, options.transit_share_bytes),
      space_(frames, transit_, options.frames_max, options.is_evicting),
      cas_next_(options.cas_first),
      cas_step_(options.cas_step) {}

void Shard::on_time(base::Instant now) {
  if (flush_at_ != base::kNever && flush_at_ <= now) [[unlikely]] {
    flush_at_ = base::kNever;
    space_.flush(0);
  }
}

Slot Shard::find(const Key& key, base::Instant now, Miss& miss) {
  const Slot slot = space_.index().find(key);
  if (!slot) {
    miss = Miss::Absent;
    return {};
  }
  const Record& record = slot.record();
  if (space_.is_flushed(record)) [[unlikely]] {
    miss = Miss::Flushed;
  } else if (space_.is_expired(record, now)) [[unlikely]] {
    miss = Miss::Expired;
  } else if (space_.is_lost(record)) [[unlikely]] {
    miss = Miss::Absent;
    ++space_.counts().flash_misses;
  } else {
    return slot;
  }
  space_.remove_if_gone(key, slot, now);
  return {};
}

std::uint64_t Shard::cas_or_next(std::uint64_t wanted) {
  if (wanted != 0) {
    return cas_step_ == 0 ? 0 : wanted;
  }
  const std::uint64_t cas = cas_next_;
  cas_next_ += cas_step_;
  return cas;
}

void Shard::use(Slot& slot, base::Instant now) {
  slot.add_use();
  slot.record().set_used_at(now);
}

ItemView Shard::view_of(const Record& record, base::Instant now) {
  const base::Instant exptime = record.exptime();
  ItemView view{
      .key = record.key(),
      .value = record.inline_value(),
      .cas = record.cas(),
      .value_bytes = static_cast<std::uint32_t>(record.value_bytes()),
      .client_flags = record.client_flags(),
      .idle_seconds = record.idle_seconds(now),
      .exptime = exptime,
      .exptime_before = exptime,
      .is_large = record.has(kLarge),
      .was_fetched = record.has(kFetched),
      .is_base64_key = record.has(kBase64Key),
      .is_stale = record.has(kStale),
      .was_won = record.has(kWon),
      .footprint_bytes = static_cast<std::uint32_t>(record.footprint_bytes()),
      .shard = this,
      .pieces = record.has(kLarge) ? record.first_piece() : nullptr,
  };
  if (record.is_stub()) [[unlikely]] {
    view.value = {};
    view.is_on_flash = true;
    view.record = &record;
  }
  return view;
}

ReadResult Shard::read(const Key& key, const ReadOptions& options, base::Instant now,
                       ItemVisitor visit) {
  const ShardGuard guard(lock_);
  on_time(now);
  ReadResult result;
  Slot slot = find(key, now, result.miss);
  bool has_won = false;
  if (slot) {
    if (slot.record().is_stub() && options.needs_value && visit) [[unlikely]] {
      return ReadResult{.is_on_flash = true};
    }
    result.status = ReadStatus::Hit;
  } else if (options.vivify.has_value()) {
    slot =
        put(key, Slot{},
            NewRecord{.exptime = *options.vivify,
                      .cas = cas_or_next(options.vivify_cas),
                      .marks = options.is_base64_key ? std::uint8_t{kBase64Key} : std::uint8_t{0}},
            now);
    result.status = slot ? ReadStatus::Created : ReadStatus::NoMemory;
    has_won = true;
  }
  if (!slot) {
    return result;
  }

  const base::Instant exptime_before =
      slot.record().has(kHasExptime) ? slot.record().exptime() : base::kNever;
  if (options.exptime.has_value() && result.status == ReadStatus::Hit) {
    slot = give_exptime(key, slot, *options.exptime, now);
    if (!slot) {
      return ReadResult{.status = ReadStatus::NoMemory};
    }
  }
  Record& record = slot.record();
  ItemView view = view_of(record, now);
  view.exptime_before = exptime_before;
  view.is_new = result.status == ReadStatus::Created;
  if (options.is_leasing) {
    const bool is_due = result.status == ReadStatus::Hit && needs_recache(view, options);
    view.has_won = has_won || (!view.was_won && (is_due || view.is_stale));
    if (view.has_won) {
      record.set(kWon);
    }
  }
  if (visit) {
    visit(view);
  }
  if (options.is_use) {
    record.set(kFetched);
    use(slot, now);
  }
  return result;
}

bool Shard::prefetch(const Key& key, unsigned step) {
  if (!lock_.try_lock()) {
    return false;
  }
  const bool has_next_step = space_.index().prefetch(key, step);
  lock_.unlock();
  return has_next_step;
}

TouchStatus Shard::touch(const Key& key, base::Instant exptime, base::Instant now) {
  const ReadResult result = read(key, ReadOptions{.exptime = exptime}, now, ItemVisitor{});
  switch (result.status) {
    case ReadStatus::Miss:
      return TouchStatus::NotFound;
    case ReadStatus::NoMemory:
      return TouchStatus::NoMemory;
    case ReadStatus::Hit:
    case ReadStatus::Created:
      break;
  }
  return TouchStatus::Done;
}

Slot Shard::give_exptime(const Key& key, Slot slot, base::Instant exptime, base::Instant now) {
  if (!slot.record().has(kHasExptime) && exptime == base::kNever) {
    return slot;
  }
  space_.watches().note_change(key);
  if (!slot.record().fits_exptime(exptime)) {
    RecordShape shape = slot.record().shape();
    const bool had_exptime = shape.has_exptime;
    shape.has_exptime = true;
    shape.has_millis = exptime.millis_part() != 0;
    if (slot = space_.reshape(key, slot, shape, now); !slot) {
      // There is no memory for a larger record, so the exptime is rounded up to a whole second.
      slot = had_exptime ? space_.find(key, now) : Slot{};
      if (!slot) {
        return slot;
      }
      exptime = base::Instant{exptime.get()};
    }
  }
  space_.set_exptime(slot.record(), exptime);
  return slot;
}

Slot Shard::give_cas(const Key& key, Slot slot, std::uint64_t cas, base::Instant now) {
  space_.watches().note_change(key);
  if (!slot.record().fits_cas(cas)) {
    RecordShape shape = slot.record().shape();
    shape.has_wide_cas = true;
    slot = space_.reshape(key, slot, shape, now);
  }
  if (slot) {
    slot.record().set_cas(cas);
  }
  return slot;
}

DeleteResult Shard::remove(const Key& key, const DeleteOptions& options, base::Instant now) {
  const ShardGuard guard(lock_);
  on_time(now);
  Miss miss{};
  Slot slot = find(key, now, miss);
  if (!slot) {
    return DeleteResult{};
  }
  const Record& old = slot.record();
  const bool is_base64_key = old.has(kBase64Key);
  if (options.has_compare_cas && old.cas() != options.compare_cas) {
    return DeleteResult{.status = DeleteStatus::Exists, .is_base64_key = is_base64_key};
  }
  if (!options.is_clearing && !options.is_invalidation) {
    const DeleteResult result{.status = DeleteStatus::Done,
                              .is_base64_key = is_base64_key,
                              .value_bytes = static_cast<std::uint32_t>(old.value_bytes())};
    space_.remove(key, slot);
    return result;
  }

  if (options.is_clearing) {
    const bool keeps_cas = options.new_cas == 0;
    slot = put(key, slot,
               NewRecord{.client_flags = options.client_flags,
                         .exptime = options.exptime.value_or(base::kNever),
                         .cas = keeps_cas ? old.cas() : cas_or_next(options.new_cas),
                         .marks = static_cast<std::uint8_t>(old.item_marks() & kBase64Key)},
               now);
  } else if (options.exptime.has_value()) {
    slot = give_exptime(key, slot, *options.exptime, now);
  }
  if (slot && options.is_invalidation) {
    slot = give_cas(key, slot, cas_or_next(options.new_cas), now);
  }
  if (!slot) {
    return DeleteResult{.status = DeleteStatus::NoMemory, .is_base64_key = is_base64_key};
  }
  if (options.is_invalidation) {
    slot.record().set(kStale);
    slot.record().clear(kWon);
  }
  return DeleteResult{.status = DeleteStatus::Done, .is_base64_key = is_base64_key};
}

Piece* Shard::acquire_pieces(std::size_t count, base::Instant now) {
  const ShardGuard guard(lock_);
  Piece* chain = nullptr;
  for (std::size_t i = 0; i < count; ++i) {
    Piece* const piece = space_.acquire_piece(now);
    if (piece == nullptr) {
      space_.release_chain(chain);
      return nullptr;
    }
    piece->next = chain;
    chain = piece;
  }
  return chain;
}

void Shard::release_pieces(Piece* first) {
  const ShardGuard guard(lock_);
  space_.release_chain(first);
}

void Shard::drop_reader(Piece* first) {
  const ShardGuard guard(lock_);
  space_.drop_reader(first);
}

ItemRef Shard::pin(Shard& shard, Piece* first) noexcept {
  ++first->readers;
  return ItemRef(shard, first);
}

ItemRef ItemView::pin() const noexcept {
  KVF_CHECK(is_large);
  return Shard::pin(*shard, pieces);
}

void ItemRef::release() noexcept {
  if (first_ != nullptr) {
    shard_->drop_reader(first_);
    shard_ = nullptr;
    first_ = at_ = nullptr;
  }
}

bool Shard::visit_bucket(std::size_t& cursor, DatabaseChoice database, base::Instant now,
                         ItemVisitor visit) {
  const ShardGuard guard(lock_);
  on_time(now);
  if (!space_.has_items(database)) {
    return false;
  }
  cursor = space_.index().for_each_in(cursor, [&](const Record& record) {
    const bool is_wanted = !database || base::store_database_of(record.key()) == *database;
    if (is_wanted && !space_.is_flushed(record) && !space_.is_expired(record, now) &&
        !space_.is_lost(record)) {
      visit(view_of(record, now));
    }
  });
  return true;
}

std::size_t Shard::bucket_count() {
  const ShardGuard guard(lock_);
  return space_.index().bucket_count();
}

void Shard::watch(KeyWatch& watch, base::Instant now) {
  const ShardGuard guard(lock_);
  on_time(now);
  // Remove an item that has already expired, so that its removal does not count as a change.
  space_.find(watch.key(), now);
  space_.watches().add(watch);
}

void Shard::unwatch(KeyWatch& watch) {
  const ShardGuard guard(lock_);
  space_.watches().remove(watch);
}

bool Shard::has_changed(const KeyWatch& watch, base::Instant now) {
  const ShardGuard guard(lock_);
  on_time(now);
  space_.find(watch.key(), now);
  return KeyWatches::has_changed(watch);
}

void Shard::set_observer(EvictionObserver* observer) {
  const ShardGuard guard(lock_);
  space_.set_observer(observer);
}

void Shard::flush(base::Instant when, base::Instant now) {
  const ShardGuard guard(lock_);
  on_time(now);
  flush_at_ = when == base::kNever ? base::kLongAgo : when;
  on_time(now);
}

void Shard::clear(DatabaseChoice database, base::Instant now) {
  const ShardGuard guard(lock_);
  on_time(now);
  flush_at_ = database.value_or(0) == 0 ? base::kNever : flush_at_;
  space_.flush(database);
}

base::Instant Shard::pending_flush(base::Instant now) {
  const ShardGuard guard(lock_);
  on_time(now);
  return flush_at_;
}

void Shard::maintain(base::Instant now) {
  const ShardGuard guard(lock_);
  on_time(now);
  space_.maintain(now);
}

void Shard::set_frames_max(std::size_t frames_max) {
  const ShardGuard guard(lock_);
  space_.set_frames_max(frames_max);
}

std::size_t Shard::frames_max() {
  const ShardGuard guard(lock_);
  return space_.frames_max();
}

std::uint64_t Shard::next_cas() {
  const ShardGuard guard(lock_);
  return cas_next_;
}

void Shard::raise_cas(std::uint64_t cas) {
  const ShardGuard guard(lock_);
  if (cas_step_ != 0 && cas_next_ <= cas) {
    cas_next_ += ((cas - cas_next_) / cas_step_ + 1) * cas_step_;
  }
}

StoreStats Shard::stats() {
  const ShardGuard guard(lock_);
  return space_.stats();
}

void Shard::reset_counters() {
  const ShardGuard guard(lock_);
  space_.reset_counters();
}

}  // namespace kvferry::store

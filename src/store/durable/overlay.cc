#include "store/durable/overlay.h"

#include <algorithm>
#include <cstring>
#include <memory>
#include <ranges>
#include <utility>

#include "core/base/check.h"
#include "core/base/shrink.h"
#include "store/cache/key.h"
#include "store/durable/settlement.h"

namespace kvferry::durable {
namespace {

/// A value above both this part of a generation and this size is cached only by RocksDB, unless it
/// is uncommitted.
constexpr std::size_t kCachedValueDivisor = 64;
constexpr std::size_t kCachedValueBytesMax = std::size_t{16} << 10;
constexpr std::size_t kSpareDivisor = 4;
/// A batch reserves this much beside each value, and once for the state, so that it need not grow.
constexpr std::size_t kExpectedKeyBytes = 128;
constexpr std::size_t kExpectedStateBytes = 768;
constexpr std::size_t kFirstScannedChanges = 128;
constexpr std::size_t kUndoBytesKept = std::size_t{1} << 20;

base::Error engine_is_closed() {
  return {base::ErrorCode::System, "the database could not be opened again after a write error"};
}

Overlay::Value value_of(const Entry& entry) {
  return entry.kind == Entry::Kind::Present ? Overlay::Value(entry.value()) : std::nullopt;
}

Entry::Kind kind_of(const Overlay::Value& value) {
  return value ? Entry::Kind::Present : Entry::Kind::Absent;
}

}  // namespace

void Overlay::clear() {
  set_save_point();
  young_.clear(0);
  old_.clear(0);
  sealed_bytes_ = 0;
  dirty_.clear();
  sealed_.clear();
  blind_.clear();
  sealed_blind_.clear();
  saved_blind_count_ = 0;
  read_key_.clear();
}

Entry* Overlay::find_entry(std::string_view key, std::uint64_t hash) const noexcept {
  Entry* const entry = young_.find(key, hash);
  return entry != nullptr ? entry : old_.find(key, hash);
}

/// Stops caching when the young generation is overfull, because no seal() frees memory during one
/// long job or while the database refuses writes.
bool Overlay::may_cache(std::size_t value_bytes) const noexcept {
  return value_bytes <= std::max(kCachedValueBytesMax, generation_bytes_ / kCachedValueDivisor) &&
         young_.used_bytes() < generation_bytes_ + generation_bytes_ / 2;
}

void Overlay::prefetch(std::string_view key) {
  const std::uint64_t hash = announced_.emplace_back(store::hash_of(key));
  young_.prefetch_slot(hash);
  old_.prefetch_slot(hash);
}

void Overlay::load_announced() {
  for (const std::uint64_t announced : announced_) {
    young_.prefetch_entry(announced);
    old_.prefetch_entry(announced);
  }
  announced_.clear();
}

/// Returns null unless the cache knows the key.
const Entry* Overlay::find_cached(std::string_view key, std::uint64_t hash) {
  load_announced();
  const Entry* const young = young_.find(key, hash);
  const Entry* const entry = young != nullptr ? young : old_.find(key, hash);
  if (entry != nullptr && entry->kind != Entry::Kind::Unknown) {
    uncommitted_finds_ += entry->is_dirty || entry->is_sealed ? 1 : 0;
    if (young == nullptr && !entry->is_sealed && may_cache(entry->value_bytes)) {
      young_.add(key, hash, entry->kind, entry->value());
    }
    return entry;
  }
  return nullptr;
}

std::optional<Overlay::Value> Overlay::find_recent(std::string_view key) {
  if (const Entry* const entry = find_cached(key, store::hash_of(key))) {
    return value_of(*entry);
  }
  if (key == read_key_) {
    return Value(read_value_);
  }
  const std::shared_ptr<const Snapshot> snapshot =
      engine_ == nullptr ? nullptr : engine_->snapshot();
  const Entry* const entry = snapshot == nullptr ? nullptr : snapshot->layers().find(key);
  if (entry == nullptr) {
    return std::nullopt;
  }
  if (entry->kind != Entry::Kind::Present) {
    return std::make_optional<Value>();
  }
  read_key_.assign(key);
  return Value(read_value_.assign(entry->value()));
}

base::Result<Overlay::Value> Overlay::find(std::string_view key) {
  const std::uint64_t hash = store::hash_of(key);
  if (const Entry* const entry = find_cached(key, hash)) {
    return value_of(*entry);
  }
  if (key == read_key_) {
    return Value(read_value_);
  }
  if (engine_ == nullptr) {
    return engine_is_closed();
  }
  read_key_.clear();
  auto is_found = engine_->get(key, read_value_, reach_);
  if (!is_found) {
    return std::move(is_found).error();
  }
  if (lookups_ != nullptr && reach_ == Reach::Disk) {
    lookups_->add(1);
  }
  const Value value = *is_found ? Value(read_value_) : std::nullopt;
  if (const std::string_view bytes = value.value_or(""); may_cache(bytes.size())) {
    young_.add(key, hash, kind_of(value), bytes);
  } else if (value) {
    read_key_.assign(key);
  }
  return value;
}

std::vector<const Entry*> Overlay::changes_in(const KeyRange& range) const {
  std::vector<const Entry*> changes;
  for (const ChangeGroup* const group : {&sealed_, &dirty_}) {
    group->visit_candidates(range, [&](const Entry* changed) {
      const std::string_view key = changed->key();
      const Entry* const latest =
          range.contains(key) ? find_entry(key, store::hash_of(key)) : nullptr;
      if (latest != nullptr && latest->kind != Entry::Kind::Unknown) {
        changes.push_back(latest);
      }
      return latest != nullptr;
    });
  }
  std::ranges::sort(changes, {}, &Entry::key);
  changes.erase(std::ranges::unique(changes).begin(), changes.end());
  return changes;
}

base::Result<void> Overlay::scan(const KeyRange& range, const PairVisitor& visit) const {
  if (engine_ == nullptr || reach_ == Reach::Memory) {
    return engine_is_closed();
  }
  return scan_over(*engine_, range, visit);
}

base::Result<void> Overlay::scan_recent(const KeyRange& range, const PairVisitor& visit) const {
  if (engine_ == nullptr || reach_ == Reach::Memory) {
    return engine_is_closed();
  }
  return scan_over(engine_->snapshot()->buffers(), range, visit);
}

base::Result<Counts> Overlay::displaced(const State& state) const {
  if (engine_ == nullptr) {
    return engine_is_closed();
  }
  const std::shared_ptr<const Snapshot> snapshot = engine_->snapshot();
  const base::Result<State> committed = state_in(*snapshot, reach_);
  auto total = committed ? displaced_in(snapshot->layers(), state, reach_) : committed.error();
  if (!total) {
    return total;
  }
  BlindWrites uncommitted;
  if (committed->commit_number != state.commit_number) {
    for (const Entry* const entry : sealed_blind_) {
      uncommitted.add(*entry, 0);
    }
  }
  for (const Entry* const entry : blind_) {
    uncommitted.add(*entry, 0);
  }
  auto more = uncommitted.settle(0, state.first.epoch, *snapshot->layers().tables, reach_);
  if (more) {
    *more += *total;
  }
  return more;
}

/// Most visitors stop after one page of keys, so the changes are collected in parts that double.
base::Result<void> Overlay::scan_over(const Source& source, const KeyRange& range,
                                      const PairVisitor& visit) const {
  bool goes_on = true;
  KeyRange part = range;
  for (std::size_t count = kFirstScannedChanges;; count *= 2) {
    sealed_.narrow(part, count);
    dirty_.narrow(part, count);
    const std::vector<const Entry*> changes = changes_in(part);
    auto next = changes.begin();
    base::Result<void> scanned = scan_changed(
        source, part, [&] { return next == changes.end() ? nullptr : *next++; },
        [&](std::string_view key, std::string_view value) { return goes_on = visit(key, value); });
    if (!scanned || !goes_on || part.end == range.end) {
      return scanned;
    }
    part.begin = std::exchange(part.end, range.end);
  }
}

Entry& Overlay::write(std::string_view key, std::uint64_t hash, Entry::Kind kind,
                      std::string_view value, std::size_t spare_bytes) {
  Entry* entry = young_.find(key, hash);
  if (entry != nullptr && (entry->is_saved ? entry->capacity_bytes >= value.size()
                                           : entry->value_bytes == value.size())) {
    entry->value_bytes = static_cast<std::uint32_t>(value.size());
    entry->kind = kind;
    if (!value.empty()) {
      std::memmove(entry->value_data(), value.data(), value.size());
    }
  } else {
    if (entry != nullptr) {
      entry->is_dirty = false;
    }
    // Give a value that grows again spare room, so that a job that extends it many times does not
    // keep a copy of each version.
    const bool grows_again = entry != nullptr && entry->is_saved;
    entry = &young_.add(key, hash, kind, value,
                        grows_again ? value.size() / kSpareDivisor : spare_bytes);
  }
  if (!std::exchange(entry->is_dirty, true)) {
    dirty_.add(entry);
  }
  return *entry;
}

std::size_t Overlay::set(std::string_view key, Value value, std::size_t spare_bytes) {
  const std::uint64_t hash = store::hash_of(key);
  const Entry* const before = find_entry(key, hash);
  Undo undo{.key = {},
            .kind = before == nullptr ? Entry::Kind::Unknown : before->kind,
            .value_at = undo_values_.size(),
            .value_bytes = before == nullptr ? 0 : before->value_bytes};
  const bool is_saved = before != nullptr && before->is_saved;
  if (before != nullptr && !is_saved) {
    undo_values_.append(before->value());
  }
  Entry& entry = write(key, hash, kind_of(value), value.value_or(""), spare_bytes);
  if (!std::exchange(entry.is_saved, true)) {
    saved_.push_back(&entry);
  }
  if (!is_saved) {
    undo.key = entry.key();
    undo_.push_back(undo);
  }
  if (key == read_key_) {
    read_key_.clear();
  }
  return is_saved ? undo.value_bytes : 0;
}

void Overlay::mark_blind(std::string_view key) {
  const Entry* const entry = young_.find(key, store::hash_of(key));
  KVF_CHECK(entry != nullptr && entry->is_dirty);
  blind_.push_back(entry);
}

void Overlay::set_save_point() {
  for (Entry* const entry : saved_) {
    entry->is_saved = false;
  }
  saved_.clear();
  saved_blind_count_ = blind_.size();
  undo_.clear();
  undo_values_.clear();
  if (undo_values_.capacity() + (undo_.capacity() * sizeof(Undo)) > kUndoBytesKept) {
    base::shrink(undo_values_);
    base::shrink(undo_);
    base::shrink(saved_);
  }
}

void Overlay::roll_back() {
  for (std::size_t i = undo_.size(); i-- > 0;) {
    const Undo& undo = undo_[i];
    write(undo.key, store::hash_of(undo.key), undo.kind,
          std::string_view(undo_values_).substr(undo.value_at, undo.value_bytes));
  }
  blind_.resize(saved_blind_count_);
  set_save_point();
}

void Overlay::write_changes(Batch& batch) {
  std::size_t bytes = kExpectedStateBytes + dirty_.entries().size() * kExpectedKeyBytes;
  for (const Entry* const entry : dirty_.entries()) {
    bytes += entry->value_bytes;
  }
  batch.reserve(bytes);
  for (const Entry* const entry : dirty_.entries()) {
    if (!entry->is_dirty) {
      continue;
    }
    if (entry->kind == Entry::Kind::Present) {
      batch.put(entry->key(), entry->value());
    } else if (entry->kind == Entry::Kind::Absent) {
      batch.remove(entry->key());
    }
  }
  for (const Entry* const entry : blind_) {
    batch.mark_blind(entry->key());
  }
}

void Overlay::seal() {
  announced_.clear();
  for (Entry* const entry : sealed_.entries()) {
    entry->is_sealed = false;
  }
  // A blind write is counted with the commit that stores it.
  KVF_DCHECK(blind_.empty() || !dirty_.entries().empty());
  for (Entry* const entry : dirty_.entries()) {
    entry->is_dirty = false;
    entry->is_sealed = true;
  }
  std::swap(sealed_, dirty_);
  dirty_.clear();
  sealed_blind_.swap(blind_);
  blind_.clear();
  read_key_.clear();  // It must not outlive the entries, because a flush changes version records.
  set_save_point();
  if (young_.used_bytes() >= generation_bytes_) {
    std::swap(young_, old_);
    young_.clear(generation_bytes_);
  }
  sealed_bytes_ = young_.used_bytes();
}

/// Also restores an item's key in the expiry index. A value that cannot be read is not restored.
void Overlay::restore(const std::string& key) {
  const auto value = find(key);
  if (!value) {
    return;
  }
  std::optional<KeyParts> parts = parse_key(Space::Items, key);
  const std::int64_t due_ms =
      parts ? parse_item(value->value_or("")).value_or(StoredItem{}).due_ms : 0;
  set(key, *value);
  if (parts && due_ms != 0) {
    std::string expiry_key;
    parts->position = static_cast<std::uint64_t>(due_ms);
    encode_key(Space::Expiries, epoch_of(key), *parts, expiry_key);
    set(expiry_key, "");
  }
}

/// Copies the versions of the buffered items of `database` to their records. The engine does not do
/// so if the failed batch in its log has cleared those items.
void Overlay::restore_versions(const State& committed, std::uint32_t database) {
  KeyRange items;
  encode_space_prefix(Space::Items, database, committed.database(database).epoch, items.begin);
  items.end = end_of_prefix(items.begin);
  std::string record;
  const auto copy_version = [&](std::string_view key, std::string_view value) {
    const std::optional<KeyParts> parts = parse_key(Space::Items, key);
    const StoredItem stored = parse_item(value).value_or(StoredItem{});
    if (parts && !stored.version.empty() && stored.version_epoch == committed.record_epoch) {
      encode_version_key(committed.record_epoch, *parts, record);
      set(record, stored.version);
    }
    return true;
  };
  // It fails only without an engine, and then no batch has been written.
  [[maybe_unused]] const base::Result<void> scanned = scan_recent(items, copy_version);
}

void Overlay::revert(const State& committed, const State& dropped) {
  const bool has_versions = dropped.has_records || dropped.record_epoch != committed.record_epoch;
  std::vector<std::string> keys;
  // The expiry index is restored from the items, because the engine may still show keys that blind
  // writes have left there, and the flush of the failed batch may remove others.
  std::vector<std::string> expiry_keys;
  for (const Entry* const entry : sealed_.entries()) {
    if (parse_key(Space::Expiries, entry->key())) {
      expiry_keys.emplace_back(entry->key());
      continue;
    }
    keys.emplace_back(entry->key());
    // The entry does not show whether the batch had a version, because later jobs may have changed
    // it.
    const std::optional<KeyParts> parts = parse_key(Space::Items, entry->key());
    if (!parts || !has_versions) {
      continue;
    }
    // A restored record may be out of date, so the committed item must override it again.
    const std::uint32_t item_epoch = committed.database(base::store_database_of(parts->key)).epoch;
    if (epoch_of(entry->key()) != item_epoch) {
      encode_key(Space::Items, item_epoch, *parts, keys.emplace_back());
    }
    for (auto epoch = committed.record_epoch; epoch <= dropped.record_epoch; ++epoch) {
      encode_version_key(epoch, *parts, keys.emplace_back());
    }
  }
  clear();
  for (std::uint32_t database = 0; database < committed.database_count(); ++database) {
    if (dropped.database(database).epoch != committed.database(database).epoch) {
      restore_versions(committed, database);
    }
  }
  for (const std::string& key : expiry_keys) {
    set(key, std::nullopt);
  }
  for (const std::string& key : keys) {
    restore(key);
  }
  set_save_point();
}

}  // namespace kvferry::durable

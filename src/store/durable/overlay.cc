#include "store/durable/overlay.h"

#include <algorithm>
#include <cstring>
#include <ranges>
#include <utility>

#include "store/cache/key.h"
#include "store/durable/engine/snapshot.h"

namespace kvferry::durable {
namespace {

/// Larger values are cached only by RocksDB, unless they are uncommitted.
constexpr std::size_t kCachedValueBytesMax = std::size_t{16} << 10;
constexpr std::size_t kSpareDivisor = 4;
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
  read_key_.clear();
}

Entry* Overlay::find_entry(std::string_view key, std::uint64_t hash) const noexcept {
  Entry* const entry = young_.find(key, hash);
  return entry != nullptr ? entry : old_.find(key, hash);
}

/// Stops caching when the young generation is overfull, because no seal() frees memory during one
/// long job or while the database refuses writes.
bool Overlay::may_cache(std::size_t value_bytes) const noexcept {
  return value_bytes <= kCachedValueBytesMax &&
         young_.used_bytes() < generation_bytes_ + generation_bytes_ / 2;
}

void Overlay::prefetch(std::string_view key) {
  const std::uint64_t hash = announced_.emplace_back(store::hash_of(key));
  young_.prefetch_slot(hash);
  old_.prefetch_slot(hash);
}

base::Result<Overlay::Value> Overlay::find(std::string_view key) {
  for (const std::uint64_t announced : announced_) {
    young_.prefetch_entry(announced);
    old_.prefetch_entry(announced);
  }
  announced_.clear();
  const std::uint64_t hash = store::hash_of(key);
  const Entry* const young = young_.find(key, hash);
  const Entry* const entry = young != nullptr ? young : old_.find(key, hash);
  if (entry != nullptr && entry->kind != Entry::Kind::Unknown) {
    uncommitted_finds_ += entry->is_dirty || entry->is_sealed ? 1 : 0;
    if (young == nullptr && !entry->is_sealed && may_cache(entry->value_bytes)) {
      young_.add(key, hash, entry->kind, entry->value());
    }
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
  for (const std::vector<Entry*>* const group : {&sealed_, &dirty_}) {
    for (const Entry* const changed : *group) {
      const std::string_view key = changed->key();
      const Entry* const latest =
          range.contains(key) ? find_entry(key, store::hash_of(key)) : nullptr;
      if (latest != nullptr && latest->kind != Entry::Kind::Unknown) {
        changes.push_back(latest);
      }
    }
  }
  std::ranges::sort(changes, {}, &Entry::key);
  changes.erase(std::ranges::unique(changes).begin(), changes.end());
  return changes;
}

base::Result<void> Overlay::scan(const KeyRange& range, const PairVisitor& visit) const {
  if (engine_ == nullptr || reach_ == Reach::Memory) {
    return engine_is_closed();
  }
  const std::vector<const Entry*> changes = changes_in(range);
  auto next = changes.begin();
  return scan_changed(
      *engine_, range, [&] { return next == changes.end() ? nullptr : *next++; }, visit);
}

Entry& Overlay::write(std::string_view key, std::uint64_t hash, Entry::Kind kind,
                      std::string_view value) {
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
    entry = &young_.add(key, hash, kind, value, grows_again ? value.size() / kSpareDivisor : 0);
  }
  if (!std::exchange(entry->is_dirty, true)) {
    dirty_.push_back(entry);
  }
  return *entry;
}

std::size_t Overlay::set(std::string_view key, Value value) {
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
  Entry& entry = write(key, hash, kind_of(value), value.value_or(""));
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

void Overlay::set_save_point() {
  for (Entry* const entry : saved_) {
    entry->is_saved = false;
  }
  saved_.clear();
  undo_.clear();
  undo_values_.clear();
  if (undo_values_.capacity() > kUndoBytesKept) {
    undo_values_.shrink_to_fit();
    undo_.shrink_to_fit();
    saved_.shrink_to_fit();
  }
}

void Overlay::roll_back() {
  for (std::size_t i = undo_.size(); i-- > 0;) {
    const Undo& undo = undo_[i];
    write(undo.key, store::hash_of(undo.key), undo.kind,
          std::string_view(undo_values_).substr(undo.value_at, undo.value_bytes));
  }
  set_save_point();
}

void Overlay::write_changes(Batch& batch) {
  for (const Entry* const entry : dirty_) {
    if (!entry->is_dirty) {
      continue;
    }
    if (entry->kind == Entry::Kind::Present) {
      batch.put(entry->key(), entry->value());
    } else if (entry->kind == Entry::Kind::Absent) {
      batch.remove(entry->key());
    }
  }
}

void Overlay::seal() {
  for (Entry* const entry : sealed_) {
    entry->is_sealed = false;
  }
  for (Entry* const entry : dirty_) {
    entry->is_dirty = false;
    entry->is_sealed = true;
  }
  sealed_.swap(dirty_);
  dirty_.clear();
  set_save_point();
  if (young_.used_bytes() >= generation_bytes_) {
    std::swap(young_, old_);
    young_.clear(generation_bytes_);
  }
  sealed_bytes_ = young_.used_bytes();
}

void Overlay::revert() {
  std::vector<std::string> keys;
  keys.reserve(sealed_.size());
  for (const Entry* const entry : sealed_) {
    keys.emplace_back(entry->key());
  }
  clear();
  for (const std::string& key : keys) {
    // A value that cannot be read cannot be restored either.
    if (const auto value = find(key)) {
      set(key, *value);
    }
  }
  set_save_point();
}

}  // namespace kvferry::durable

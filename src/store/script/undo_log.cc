#include "store/script/undo_log.h"

#include <algorithm>
#include <ranges>
#include <span>
#include <utility>

#include "core/base/key_name.h"
#include "store/script/limits.h"

namespace kvferry::script {
namespace {

/// The first keys are found by comparing them, so that the usual script allocates nothing.
constexpr std::size_t kUnindexedKeys = 16;
/// A store needs about this much for an item beyond its key and value.
constexpr std::size_t kNewItemBytes = 32;
constexpr std::size_t kUndoBytesKept = std::size_t{64} << 10;

}  // namespace

std::string_view UndoLog::key_of(const Saved& saved) const {
  return std::string_view(bytes_).substr(saved.key_at, saved.key_bytes);
}

std::optional<Item> UndoLog::item_of(const Saved& saved) const {
  std::optional<Item> item = saved.item;
  if (item) {
    item->value =
        std::string_view(bytes_).substr(saved.key_at + saved.key_bytes, saved.value_bytes);
  }
  return item;
}

UndoLog::Saved* UndoLog::find(std::string_view key) {
  for (Saved& saved : std::span(saved_).first(std::min(saved_.size(), kUnindexedKeys))) {
    if (key_of(saved) == key) {
      return &saved;
    }
  }
  if (later_places_.empty()) {
    return nullptr;
  }
  const auto found = later_places_.find(std::string(key));
  return found == later_places_.end() ? nullptr : &saved_[found->second];
}

bool UndoLog::save(std::string_view key, bool deletes, Storage& storage) {
  if (Saved* const saved = find(key)) {
    saved->is_deleted = saved->is_deleted || deletes;
    if (!saved->item && !saved->was_created) {
      saved->was_created = storage.find(key).has_value();
    }
    return true;
  }
  std::optional<Item> item = storage.find(key);
  const std::string_view value = item ? std::exchange(item->value, {}) : "";
  if (bytes_.size() + key.size() + value.size() > kUndoBytesMax) {
    return false;
  }
  if (saved_.size() >= kUnindexedKeys) {
    later_places_.emplace(key, saved_.size());
  }
  saved_.push_back({.key_at = bytes_.size(),
                    .key_bytes = key.size(),
                    .value_bytes = value.size(),
                    .item = item,
                    .is_deleted = deletes});
  bytes_.append(key).append(value);
  return true;
}

void UndoLog::measure(std::string_view key, Storage& storage) {
  Saved& saved = *find(key);
  const std::size_t bytes =
      storage.value_bytes(key) + (saved.item ? 0 : key.size() + kNewItemBytes);
  growth_bytes_ -= saved.growth_bytes;
  saved.growth_bytes = bytes - std::min(bytes, saved.value_bytes);
  growth_bytes_ += saved.growth_bytes;
}

/// The latest keys come first, which frees their memory before the earlier values need it.
void UndoLog::roll_back(Storage& storage) {
  for (const Saved& saved : std::views::reverse(saved_)) {
    // An unchanged key is left alone, so that its watchers see nothing.
    if (const std::optional<Item> item = item_of(saved); item != storage.find(key_of(saved))) {
      storage.restore(key_of(saved), item);
    }
  }
  clear();
}

void UndoLog::note_flush(std::optional<std::uint32_t> database) {
  for (Saved& saved : saved_) {
    if (!database || base::database_of(key_of(saved)) == *database) {
      growth_bytes_ -= saved.growth_bytes;
      saved = {.key_at = saved.key_at, .key_bytes = saved.key_bytes};
    }
  }
}

void UndoLog::clear() {
  if (bytes_.capacity() > kUndoBytesKept || !later_places_.empty()) [[unlikely]] {
    std::string().swap(bytes_);
    saved_ = std::vector<Saved>();
    later_places_ = decltype(later_places_)();
  }
  saved_.clear();
  bytes_.clear();
  growth_bytes_ = 0;
}

}  // namespace kvferry::script

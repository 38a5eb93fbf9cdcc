#include "store/durable/engine/entry_table.h"

#include <algorithm>
#include <utility>

namespace kvferry::durable {
namespace {

constexpr std::size_t kEntryBlockBytes = std::size_t{256} << 10;
constexpr std::size_t kLargeEntryBytesMin = kEntryBlockBytes / 8;
constexpr std::size_t kSlotsMin = 1024;
/// The index has between two and four slots for each key.
constexpr std::size_t kSlotsPerKey = 3;

/// g++ removes the calls of a function that only prefetches, unless it also has a side effect.
void prefetch_line(const void* address) noexcept {
  __builtin_prefetch(address);
  asm volatile("");
}

}  // namespace

void prefetch_content(const Entry& entry) noexcept {
  constexpr std::size_t kLineBytes = 64;
  const char* const bytes = reinterpret_cast<const char*>(&entry);
  prefetch_line(bytes);
  prefetch_line(bytes + kLineBytes);
  prefetch_line(bytes + (2 * kLineBytes));
}

std::size_t EntryTable::place_of(std::string_view key, std::uint64_t hash) const noexcept {
  const std::size_t mask = slots_.size() - 1;
  std::size_t place = hash & mask;
  while (slots_[place].entry != nullptr &&
         (slots_[place].hash != hash || slots_[place].entry->key() != key)) {
    place = (place + 1) & mask;
  }
  return place;
}

Entry* EntryTable::find(std::string_view key, std::uint64_t hash) const noexcept {
  return count_ == 0 ? nullptr : slots_[place_of(key, hash)].entry;
}

void EntryTable::prefetch_slot(std::uint64_t hash) const noexcept {
  if (count_ != 0) {
    prefetch_line(&slots_[hash & (slots_.size() - 1)]);
  }
}

void EntryTable::prefetch_entry(std::uint64_t hash) const noexcept {
  const std::size_t mask = slots_.size() - 1;
  for (std::size_t at = hash & mask; count_ != 0 && slots_[at].entry != nullptr;
       at = (at + 1) & mask) {
    if (slots_[at].hash == hash) {
      prefetch_content(*slots_[at].entry);
      return;
    }
  }
}

Entry& EntryTable::add(std::string_view key, std::uint64_t hash, Entry::Kind kind,
                       std::string_view value, std::size_t spare_bytes) {
  if (2 * count_ >= slots_.size()) {
    grow_index();
  }
  char* const memory = allocate(sizeof(Entry) + key.size() + value.size() + spare_bytes);
  Entry& entry =
      *new (memory) Entry{.key_bytes = static_cast<std::uint32_t>(key.size()),
                          .value_bytes = static_cast<std::uint32_t>(value.size()),
                          .capacity_bytes = static_cast<std::uint32_t>(value.size() + spare_bytes),
                          .kind = kind};
  key.copy(memory + sizeof(Entry), key.size());
  value.copy(entry.value_data(), value.size());
  Slot& slot = slots_[place_of(key, hash)];
  if (slot.entry == nullptr) {
    ++count_;
    used_bytes_ += kSlotsPerKey * sizeof(Slot);
  }
  slot = {.hash = hash, .entry = &entry};
  return entry;
}

void EntryTable::grow_index() {
  const std::vector<Slot> before =
      std::exchange(slots_, std::vector<Slot>(std::max(kSlotsMin, 2 * slots_.size())));
  const std::size_t mask = slots_.size() - 1;
  for (const Slot& slot : before) {
    if (slot.entry != nullptr) {
      // All keys are distinct, so rehashing needs no key comparison.
      std::size_t place = slot.hash & mask;
      while (slots_[place].entry != nullptr) {
        place = (place + 1) & mask;
      }
      slots_[place] = slot;
    }
  }
}

char* EntryTable::allocate(std::size_t bytes) {
  bytes = (bytes + alignof(Entry) - 1) / alignof(Entry) * alignof(Entry);
  used_bytes_ += bytes;
  if (bytes >= kLargeEntryBytesMin) {
    return large_blocks_.emplace_back(std::make_unique_for_overwrite<char[]>(bytes)).get();
  }
  if (bytes > free_bytes_) {
    if (used_blocks_ == blocks_.size()) {
      blocks_.push_back(std::make_unique_for_overwrite<char[]>(kEntryBlockBytes));
    }
    ++used_blocks_;
    free_bytes_ = kEntryBlockBytes;
  }
  char* const memory = blocks_[used_blocks_ - 1].get() + (kEntryBlockBytes - free_bytes_);
  free_bytes_ -= bytes;
  return memory;
}

void EntryTable::clear(std::size_t kept_bytes) {
  if (slots_.size() * sizeof(Slot) > kept_bytes) {
    slots_ = std::vector<Slot>();
  }
  std::ranges::fill(slots_, Slot{});
  blocks_.resize(std::min(used_blocks_, kept_bytes / kEntryBlockBytes));
  large_blocks_.clear();
  count_ = 0;
  used_blocks_ = 0;
  free_bytes_ = 0;
  used_bytes_ = 0;
}

}  // namespace kvferry::durable

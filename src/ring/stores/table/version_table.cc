#include "ring/stores/table/version_table.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <limits>

#include "core/base/check.h"
#include "core/base/shrink.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {
namespace {

// A stored entry consists of these fields without padding, followed by the key. The key has no
// length field, because it ends where the next entry begins.
struct [[gnu::packed]] EntryFields {
  std::uint64_t time;
  std::uint32_t origin;
  std::uint32_t count;
  std::uint64_t cas;
  std::uint32_t expiry_seconds;
};
constexpr std::size_t kEntryHeadBytes = sizeof(EntryFields);
/// A full buffer grows by its size divided by this number, because doubling would waste too much
/// memory.
constexpr std::size_t kGrowthDivisor = 4;

std::size_t table_segment_of(std::uint64_t hash) noexcept {
  return hash >> (64 - kSegmentBits);
}

TableEntry read_entry(const char* at) noexcept {
  EntryFields fields{};
  std::memcpy(&fields, at, sizeof(fields));
  return {
      .version = {.stamp = {.time = fields.time, .origin = fields.origin}, .count = fields.count},
      .cas = fields.cas,
      .expiry_seconds = fields.expiry_seconds};
}

void write_entry(char* at, const TableEntry& entry) noexcept {
  const EntryFields fields{entry.version.stamp.time, entry.version.stamp.origin,
                           entry.version.count, entry.cas, entry.expiry_seconds};
  std::memcpy(at, &fields, sizeof(fields));
}

template <typename T>
void grow_by(std::vector<T>& buffer, std::size_t count) {
  if (buffer.size() + count > buffer.capacity()) {
    buffer.reserve(buffer.size() + count + buffer.size() / kGrowthDivisor);
  }
  buffer.resize(buffer.size() + count);
}

}  // namespace

std::uint64_t cas_after(const Version& version, std::size_t command_index) noexcept {
  const std::array<char, kVersionBytes> packed = pack_version(version);
  return std::max(hash_bytes({packed.data(), packed.size()}, command_index) >> 1U, kInitialCas + 1);
}

std::string_view VersionTable::Segment::key_at(std::size_t index) const noexcept {
  const std::size_t begin = slots[index].offset + kEntryHeadBytes;
  const std::size_t end = index + 1 == slots.size() ? entries.size() : slots[index + 1].offset;
  return {entries.data() + begin, end - begin};
}

std::size_t VersionTable::Segment::index_of(std::string_view key,
                                            std::uint64_t hash) const noexcept {
  const auto tag = static_cast<std::uint32_t>(hash);
  std::size_t index = 0;
  while (index < slots.size() && (slots[index].tag != tag || key_at(index) != key)) {
    ++index;
  }
  return index;
}

std::size_t VersionTable::cost_of(std::string_view key) noexcept {
  const std::size_t bytes = sizeof(Slot) + kEntryHeadBytes + key.size();
  return bytes + bytes / kGrowthDivisor;
}

std::optional<TableEntry> VersionTable::find(std::string_view key) const noexcept {
  if (segments_.empty()) {
    return std::nullopt;
  }
  const std::uint64_t hash = hash_bytes(key);
  const Segment& segment = segments_[table_segment_of(hash)];
  const std::size_t index = segment.index_of(key, hash);
  if (index == segment.slots.size()) {
    return std::nullopt;
  }
  return read_entry(segment.entries.data() + segment.slots[index].offset);
}

void VersionTable::prefetch(std::span<const std::string_view> keys) const noexcept {
  constexpr std::size_t kKeysMax = 32;
  std::array<std::uint64_t, kKeysMax> room{};
  const std::span hashes(room.data(), segments_.empty() ? 0 : std::min(keys.size(), kKeysMax));
  for (std::size_t i = 0; i < hashes.size(); ++i) {
    hashes[i] = hash_bytes(keys[i]);
    const Segment& segment = segments_[table_segment_of(hashes[i])];
    __builtin_prefetch(&segment.slots);
    __builtin_prefetch(&segment.entries);
  }
  for (const std::uint64_t hash : hashes) {
    __builtin_prefetch(segments_[table_segment_of(hash)].slots.data());
  }
  for (const std::uint64_t hash : hashes) {
    const Segment& segment = segments_[table_segment_of(hash)];
    const auto slot =
        std::ranges::find(segment.slots, static_cast<std::uint32_t>(hash), &Slot::tag);
    if (slot != segment.slots.end()) {
      __builtin_prefetch(segment.entries.data() + slot->offset);
      __builtin_prefetch(segment.entries.data() + slot->offset + kEntryHeadBytes);
    }
  }
}

std::optional<TableEntry> VersionTable::put(std::string_view key, const TableEntry& entry) {
  segments_.resize(std::size_t{1} << kSegmentBits);
  const std::uint64_t hash = hash_bytes(key);
  Segment& segment = segments_[table_segment_of(hash)];
  const std::size_t index = segment.index_of(key, hash);
  std::optional<TableEntry> before;
  if (index != segment.slots.size()) {
    before = read_entry(segment.entries.data() + segment.slots[index].offset);
  } else {
    const std::size_t offset = segment.entries.size();
    KVF_CHECK(offset <= std::numeric_limits<std::uint32_t>::max());
    grow_by(segment.slots, 1);
    grow_by(segment.entries, kEntryHeadBytes + key.size());
    segment.slots.back() = {static_cast<std::uint32_t>(hash), static_cast<std::uint32_t>(offset)};
    KVF_AUDIT(std::ranges::is_sorted(segment.slots, {}, &Slot::offset));
    key.copy(segment.entries.data() + offset + kEntryHeadBytes, key.size());
    bytes_ += cost_of(key);
  }
  write_entry(segment.entries.data() + segment.slots[index].offset, entry);
  return before;
}

void VersionTable::erase(std::string_view key) {
  if (segments_.empty()) {
    return;
  }
  const std::uint64_t hash = hash_bytes(key);
  Segment& segment = segments_[table_segment_of(hash)];
  const std::size_t index = segment.index_of(key, hash);
  if (index == segment.slots.size()) {
    return;
  }
  const auto size = static_cast<std::uint32_t>(kEntryHeadBytes + key.size());
  const auto begin = segment.entries.begin() + segment.slots[index].offset;
  segment.entries.erase(begin, begin + size);
  segment.slots.erase(segment.slots.begin() + static_cast<std::ptrdiff_t>(index));
  for (std::size_t i = index; i < segment.slots.size(); ++i) {
    segment.slots[i].offset -= size;
  }
  if (segment.entries.size() <= segment.entries.capacity() / 2) {
    base::shrink(segment.entries);
    base::shrink(segment.slots);
  }
  KVF_CHECK(bytes_ >= cost_of(key));
  bytes_ -= cost_of(key);
}

void VersionTable::clear() noexcept {
  segments_.clear();
  bytes_ = 0;
}

std::vector<Record> VersionTable::list(std::uint32_t segment) const {
  std::vector<Record> records;
  if (segment < segments_.size()) {
    const Segment& listed = segments_[segment];
    records.reserve(listed.slots.size());
    for (std::size_t i = 0; i < listed.slots.size(); ++i) {
      records.push_back({std::string(listed.key_at(i)),
                         read_entry(listed.entries.data() + listed.slots[i].offset).version});
    }
  }
  return records;
}

}  // namespace kvferry::convergence

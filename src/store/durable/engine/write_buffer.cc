#include "store/durable/engine/write_buffer.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <endian.h>
#include <iterator>
#include <optional>
#include <utility>

#include "core/base/check.h"
#include "store/cache/key.h"

namespace kvferry::durable {
namespace {

using SortedKey = WriteBuffer::SortedKey;

/// This many changes are inserted under one acquisition of the lock, and their cache misses
/// overlap.
constexpr std::size_t kInsertedTogether = 16;
constexpr std::size_t kShortRunKeysMax = 4096;

/// This follows the value of each entry.
struct VersionLink {
  std::uint64_t sequence;
  const Entry* older;
};

SortedKey sorted_key_of(const Entry& entry) {
  std::array<char, 2 * sizeof(std::uint64_t)> bytes{};
  entry.key().copy(bytes.data(), bytes.size());
  const auto words = std::bit_cast<std::array<std::uint64_t, 2>>(bytes);
  return {.high = be64toh(words[0]), .low = be64toh(words[1]), .entry = &entry};
}

constexpr auto kKeyOrder = [](const SortedKey& one, const SortedKey& other) {
  if (one.high != other.high) {
    return one.high < other.high;
  }
  return one.low != other.low ? one.low < other.low : one.key() < other.key();
};

std::vector<SortedKey> merge_keys(std::vector<SortedKey> one, const std::vector<SortedKey>& other) {
  if (other.empty()) {
    return one;
  }
  std::vector<SortedKey> all;
  all.reserve(one.size() + other.size());
  std::ranges::merge(one, other, std::back_inserter(all), kKeyOrder);
  return all;
}

}  // namespace

void WriteBuffer::add(std::uint64_t sequence, std::string_view changes) {
  // A frozen buffer is read without the lock.
  KVF_DCHECK(!is_frozen_);
  std::array<std::pair<Change, std::uint64_t>, kInsertedTogether> hashed;
  for (std::size_t count = hashed.size(); count == hashed.size();) {
    for (count = 0; count < hashed.size(); ++count) {
      const std::optional<Change> change = take_change(changes);
      if (!change) {
        break;
      }
      hashed[count] = {*change, store::hash_of(change->key)};
      entries_.prefetch_slot(hashed[count].second);
    }
    for (std::size_t i = 0; i < count; ++i) {
      entries_.prefetch_entry(hashed[i].second);
    }
    const std::lock_guard lock(mutex_);
    for (std::size_t i = 0; i < count; ++i) {
      insert(sequence, hashed[i].first, hashed[i].second);
    }
  }
}

void WriteBuffer::insert(std::uint64_t sequence, const Change& change, std::uint64_t hash) {
  if (change.kind == Change::Kind::RemoveRange) {
    removed_ranges_.push_back({std::string(change.key), std::string(change.value)});
    return;
  }
  const VersionLink link{.sequence = sequence, .older = entries_.find(change.key, hash)};
  if (change.kind == Change::Kind::MarkBlind) {
    if (link.older != nullptr) {
      blind_writes_.add(*link.older, sequence);
    }
    return;
  }
  const Entry::Kind kind =
      change.kind == Change::Kind::Put ? Entry::Kind::Present : Entry::Kind::Absent;
  Entry& entry = entries_.add(change.key, hash, kind, change.value, sizeof(link));
  std::memcpy(entry.value_data() + entry.value_bytes, &link, sizeof(link));
  if (link.older == nullptr) {
    unsorted_.push_back(sorted_key_of(entry));
    ++key_count_;
  }
}

std::size_t WriteBuffer::used_bytes() const noexcept {
  return entries_.used_bytes() + key_count_ * sizeof(SortedKey) +
         removed_ranges_.size() * sizeof(KeyRange) + blind_writes_.used_bytes();
}

const Entry* WriteBuffer::find(std::string_view key, std::uint64_t sequence) const {
  const std::uint64_t hash = store::hash_of(key);
  const Entry* entry = nullptr;
  if (is_frozen_) {
    entry = entries_.find(key, hash);
  } else {
    const std::lock_guard lock(mutex_);
    entry = entries_.find(key, hash);
  }
  for (VersionLink link{}; entry != nullptr; entry = link.older) {
    std::memcpy(&link, entry->value().data() + entry->value_bytes, sizeof(link));
    if (link.sequence <= sequence) {
      break;
    }
  }
  return entry;
}

std::array<WriteBuffer::Run, 2> WriteBuffer::sorted_keys() const {
  const std::lock_guard sorting(sorting_mutex_);
  std::vector<SortedKey> keys;
  {
    const std::lock_guard lock(mutex_);
    keys.swap(unsorted_);
  }
  if (!keys.empty()) {
    std::ranges::sort(keys, kKeyOrder);
    keys = merge_keys(std::move(keys), *short_run_);
    if (keys.size() > kShortRunKeysMax) {
      long_run_ = std::make_shared<const std::vector<SortedKey>>(
          merge_keys(std::exchange(keys, {}), *long_run_));
    }
    short_run_ = std::make_shared<const std::vector<SortedKey>>(std::move(keys));
  }
  return {long_run_, short_run_};
}

}  // namespace kvferry::durable

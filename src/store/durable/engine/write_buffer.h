// WriteBuffer: the batches of one journal file, as a hash table that keeps every version of a key.
//
// Keys are sorted only when a scan or a flush needs their order. That makes an insertion several
// times cheaper than one into RocksDB's skip list.
//
// Lifetime: entries neither move nor change while the buffer exists.
// Threads:  one at a time may write, while any number call find() and sorted_keys().
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string_view>
#include <vector>

#include "store/durable/engine/batch.h"
#include "store/durable/engine/blind_writes.h"
#include "store/durable/engine/entry_table.h"
#include "store/durable/engine/source.h"

namespace kvferry::durable {

class WriteBuffer {
 public:
  struct SortedKey {
    // The first bytes of the key decide most comparisons without a cache miss.
    std::uint64_t high = 0;
    std::uint64_t low = 0;
    const Entry* entry = nullptr;  // Its first version.

    std::string_view key() const noexcept { return entry->key(); }
  };
  using Run = std::shared_ptr<const std::vector<SortedKey>>;

  /// Adds the changes of a batch. Sequence numbers must rise.
  void add(std::uint64_t sequence, std::string_view changes);
  /// Ends all writing, so that reads need no lock.
  void freeze() noexcept { is_frozen_ = true; }
  std::size_t used_bytes() const noexcept;
  const std::vector<KeyRange>& removed_ranges() const noexcept { return removed_ranges_; }
  const BlindWrites& blind_writes() const noexcept { return blind_writes_; }

  /// Returns the last version of `key` up to `sequence`, or null.
  const Entry* find(std::string_view key, std::uint64_t sequence) const;
  /// Returns two sorted lists that together hold each key once.
  std::array<Run, 2> sorted_keys() const;

 private:
  void insert(std::uint64_t sequence, const Change& change, std::uint64_t hash);

  std::atomic<bool> is_frozen_{false};
  std::vector<KeyRange> removed_ranges_;
  BlindWrites blind_writes_;
  std::size_t key_count_ = 0;

  mutable std::mutex mutex_;
  EntryTable entries_;
  mutable std::vector<SortedKey> unsorted_;

  mutable std::mutex sorting_mutex_;
  // New keys join the short run first, so that a scan between two commits copies little.
  mutable Run long_run_ = std::make_shared<const std::vector<SortedKey>>();
  mutable Run short_run_ = long_run_;
};

}  // namespace kvferry::durable

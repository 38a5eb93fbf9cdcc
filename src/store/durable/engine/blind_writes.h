// BlindWrites: the writes that have replaced an item without reading it, and what they have
// displaced.
//
// A write may be blind only if no write buffer has its key. The old item therefore lies in the
// tables, and stays there until the flush of the write's own buffer. To settle a write is to look
// that item up.
//
// Lifetime: the entries must outlive it.
// Threads:  one at a time may call add(), while any number call the const functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <span>
#include <string_view>
#include <vector>

#include "core/base/result.h"
#include "store/durable/engine/entry_table.h"
#include "store/durable/engine/source.h"
#include "store/durable/layout.h"

namespace kvferry::durable {

class BlindWrites {
 public:
  /// `entry` has the key of an item. Sequence numbers must not fall.
  void add(const Entry& entry, std::uint64_t sequence);
  std::size_t used_bytes() const noexcept { return used_bytes_; }

  /// Returns the items of `epoch` that the writes up to `sequence` have displaced. It looks up each
  /// key only once, in sorted order, and fails if that is needed and `reach` is Memory.
  /// REQUIRES: `tables` belongs to a snapshot that has these writes in a buffer.
  base::Result<Counts> settle(std::uint64_t sequence, std::uint32_t epoch, const Source& tables,
                              Reach reach) const;
  /// Passes the key that each displaced item has left in the expiry index, for all settled writes.
  void visit_expiry_keys(const std::function<void(std::string_view key)>& visit) const;

 private:
  struct Write {
    const Entry* entry = nullptr;
    std::uint64_t sequence = 0;
  };
  /// What the writes of one batch have displaced in one epoch.
  struct Group {
    std::uint64_t sequence = 0;
    std::uint32_t epoch = 0;
    Counts displaced{};
  };
  struct Expiring {
    const Entry* entry = nullptr;
    std::int64_t due_ms = 0;
  };

  base::Result<void> look_up(std::span<const Write> writes, const Source& tables) const;

  std::size_t used_bytes_ = 0;
  std::uint64_t last_sequence_ = 0;

  mutable std::mutex mutex_;
  mutable std::vector<Write> unsettled_;

  mutable std::mutex settling_mutex_;  // A thread holds it while it reads the disk.
  mutable std::vector<Group> groups_;
  mutable std::vector<Expiring> expiring_;
};

}  // namespace kvferry::durable

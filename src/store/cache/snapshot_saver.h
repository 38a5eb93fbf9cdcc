// SnapshotSaver writes the live items of a store as a snapshot, a few items per step.
//
// Each item is saved whole, as it was when the scan reached it. A shard is locked for one bucket at
// a time, and never during a write to the sink. The saver pauses the store's flash log for its own
// lifetime, and saves tickets for values on flash.
//
// Threads: one. Other threads may use the store meanwhile.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "store/cache/item_ref.h"
#include "store/cache/snapshot_writer.h"
#include "store/cache/store.h"

namespace kvferry::store {

class SnapshotSaver {
 public:
  /// Writes the header at once. `store` and `sink` must outlive the saver.
  SnapshotSaver(Store& store, SnapshotSink& sink, base::Instant now);
  SnapshotSaver(const SnapshotSaver&) = delete;
  SnapshotSaver& operator=(const SnapshotSaver&) = delete;
  ~SnapshotSaver();

  /// Writes some items, and the end block after the last. Returns false when done or after a
  /// failure.
  bool step();

  bool has_failed() const noexcept { return writer_.has_failed(); }
  std::uint64_t items() const noexcept { return writer_.items(); }

 private:
  /// An item that was copied out of its shard. The pieces of a large value are only pinned.
  struct Staged {
    SnapshotItem item;
    std::size_t key_at = 0;
    std::size_t key_bytes = 0;
    std::size_t rest_at = 0;  // The whole value, or the rest after the pieces.
    std::size_t rest_bytes = 0;
    ItemRef pieces;
  };

  void on_item(const ItemView& item);
  void write(Staged& staged);

  Store& store_;
  SnapshotWriter writer_;
  base::Instant now_;
  WalkPlace place_;
  std::string bytes_;
  std::vector<Staged> staged_;
};

}  // namespace kvferry::store

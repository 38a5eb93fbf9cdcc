// SnapshotWriter encodes items as a snapshot, and passes it to a sink block by block. Call add()
// and add_value() for each item, then finish().
//
// Errors: once the sink fails, all further output is dropped and has_failed() returns true.
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/cache/snapshot_format.h"

namespace kvferry::store {

/// Receives the bytes of a snapshot.
class SnapshotSink {
 public:
  /// Returns false on failure, after which the writer does not call it again.
  virtual bool write(std::string_view bytes) = 0;

 protected:
  ~SnapshotSink() = default;
};

class SnapshotWriter {
 public:
  /// Writes the header at once. `sink` must outlive the writer.
  SnapshotWriter(SnapshotSink& sink, const SnapshotHead& head);

  /// Starts an item. The following add_value() calls must supply exactly item.value_bytes.
  void add(const SnapshotItem& item);
  void add_value(std::string_view bytes);
  /// Writes the buffered items and the end block.
  void finish();

  bool has_failed() const noexcept { return has_failed_; }
  std::uint64_t items() const noexcept { return items_; }

 private:
  void append(std::string_view bytes);
  void write_block(SnapshotBlock kind, std::string_view payload);
  void write(std::string_view bytes);

  SnapshotSink& sink_;
  std::string payload_;
  std::uint64_t blocks_ = 0;
  std::uint64_t items_ = 0;
  std::uint64_t item_bytes_ = 0;
  std::uint64_t value_bytes_left_ = 0;
  bool has_failed_ = false;
};

}  // namespace kvferry::store

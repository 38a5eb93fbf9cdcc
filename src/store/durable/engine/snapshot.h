// Snapshot: the data of an engine after one batch, which later batches do not change.
//
// Lifetime: it keeps its write buffers in memory and its data on disk, so it should be short-lived.
//           It must not outlive its engine.
// Threads:  any number.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "store/durable/engine/source.h"
#include "store/durable/engine/write_buffer.h"

namespace kvferry::durable {

/// Each layer hides those after it.
struct Layers {
  std::uint64_t sequence = 0;  // Later batches in the buffers are invisible.
  std::shared_ptr<const WriteBuffer> active{};
  std::shared_ptr<const WriteBuffer> frozen{};  // It is null unless it awaits its flush.
  std::shared_ptr<const Source> tables{};

  /// Returns the entry of `key` in the buffers, or null.
  const Entry* find(std::string_view key) const;
};

/// Walks the entries of the buffers in key order, including those of removed keys.
class BufferCursor {
 public:
  /// `layers` must outlive the cursor.
  BufferCursor(const Layers& layers, std::string_view from);
  /// Returns null at the end.
  const Entry* next();

 private:
  struct Place {
    WriteBuffer::Run run{};
    std::size_t at = 0;

    std::string_view key() const noexcept { return (*run)[at].key(); }
  };

  const Layers& layers_;
  std::vector<Place> places_;
};

class Snapshot;

/// A source that can show its present layers.
class LayeredSource : public Source {
 public:
  virtual std::shared_ptr<const Snapshot> snapshot() const = 0;
};

class Snapshot final : public LayeredSource, public std::enable_shared_from_this<Snapshot> {
 public:
  explicit Snapshot(Layers layers) : layers_(std::move(layers)) {}

  const Layers& layers() const noexcept { return layers_; }
  /// REQUIRES: A shared pointer owns the object.
  std::shared_ptr<const Snapshot> snapshot() const override { return shared_from_this(); }
  /// Returns the same data without the tables.
  Snapshot buffers() const;
  base::Result<bool> get(std::string_view key, std::string& value, Reach reach) const override;
  base::Result<void> scan(const KeyRange& range, const PairVisitor& visit) const override;

 private:
  const Layers layers_;
};

/// Scans `source` as changed by the entries that `next_change` returns in key order, from the start
/// of `range` until it returns null.
base::Result<void> scan_changed(const Source& source, const KeyRange& range,
                                const std::function<const Entry*()>& next_change,
                                const PairVisitor& visit);

}  // namespace kvferry::durable

// SnapshotReader parses a snapshot incrementally, and passes its items to a handler.
// A snapshot is the saved form of a store's items.
//
//   Header --> BlockHead --> Payload --end block--> Done      any state --error--> Failed
//                  ^------------+
//
// It verifies a block's checksum before it parses the payload. It delivers items at once, and does
// not take them back if a later block is damaged.
//
// Lifetime: the views that the handler receives are valid only during the call.
// Errors: SnapshotError gives the offset, what was found and what was expected. Parsing stops
// there.
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/cache/snapshot_format.h"

namespace kvferry::store {

/// Receives the items of a snapshot.
class SnapshotHandler {
 public:
  /// The reader calls this once, before any item.
  virtual void on_head(const SnapshotHead& head) = 0;
  virtual void on_item(const SnapshotItem& item) = 0;
  /// Delivers the next part of the current item's value.
  virtual void on_value(std::string_view bytes) = 0;
  /// Reports that the value is complete.
  virtual void on_item_end() = 0;

 protected:
  ~SnapshotHandler() = default;
};

struct SnapshotError {
  std::uint64_t at = 0;  // The byte offset in the snapshot.
  std::string text;

  friend bool operator==(const SnapshotError&, const SnapshotError&) = default;
};

class SnapshotReader {
 public:
  /// `handler` must outlive the reader, which calls it from within take().
  explicit SnapshotReader(SnapshotHandler& handler) : handler_(handler) {}

  /// Parses the next bytes, which may be split anywhere. Returns false after an error.
  bool take(std::string_view bytes);
  /// Ends the input. Returns false after an error, or if the snapshot is truncated.
  bool finish();

  const std::optional<SnapshotError>& error() const noexcept { return error_; }
  std::uint64_t items() const noexcept { return items_; }
  std::uint64_t bytes() const noexcept { return taken_bytes_; }

 private:
  enum class Phase : std::uint8_t { Header, BlockHead, Payload, Done, Failed };
  enum class ItemPhase : std::uint8_t { Head, Key, Value };

  bool fail(std::uint64_t at, std::string text);
  std::size_t wanted_bytes() const noexcept;
  bool on_piece(std::string_view piece);
  bool on_header(std::string_view header);
  bool on_block_head(std::string_view head);
  bool on_payload(std::string_view payload);
  bool on_flash(std::string_view payload);
  bool on_end(std::string_view payload);
  bool on_items(std::string_view payload);
  bool on_item_head(std::string_view head, std::uint64_t at);
  void end_item();

  SnapshotHandler& handler_;
  Phase phase_ = Phase::Header;
  ItemPhase item_phase_ = ItemPhase::Head;
  SnapshotHead head_;
  bool has_any_name_ = false;      // Otherwise all names are short.
  bool has_flash_ = false;         // The first block is of the kind Flash.
  std::string piece_;              // A partial header, block head or payload.
  std::uint64_t taken_bytes_ = 0;  // Excludes piece_.
  std::uint64_t blocks_ = 0;
  std::uint32_t kind_ = 0;  // Of the current block.
  std::uint32_t payload_bytes_ = 0;
  std::uint64_t checksum_ = 0;
  std::string item_piece_;  // A partial item head or key that spans blocks.
  SnapshotItem item_;
  std::size_t key_bytes_ = 0;
  std::uint32_t value_left_ = 0;
  std::uint64_t items_ = 0;
  std::uint64_t item_bytes_ = 0;
  std::optional<SnapshotError> error_;
};

}  // namespace kvferry::store

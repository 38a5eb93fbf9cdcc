// PendingValue collects a large value in pieces while it arrives, before it belongs to an item.
//
// Lifetime: the destructor frees the pieces unless an item has taken them.
// Threads: one at a time. It takes the shard's lock to get each batch of pieces.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/base/instant.h"
#include "store/cache/piece_set.h"

namespace kvferry::store {

class Shard;

class PendingValue {
 public:
  PendingValue() = default;
  PendingValue(const PendingValue&) = delete;
  PendingValue& operator=(const PendingValue&) = delete;
  PendingValue(PendingValue&& other) noexcept { swap(other); }
  PendingValue& operator=(PendingValue&& other) noexcept {
    if (this != &other) {
      drop();
      swap(other);
    }
    return *this;
  }
  ~PendingValue() { drop(); }

  /// Begins a value of `value_bytes` (more than kInlineBytesMax) for an item of `shard`.
  /// This object must be empty, as it is after drop(). `shard` must outlive the value.
  void begin(Shard& shard, std::uint64_t value_bytes) noexcept;
  /// Appends at most missing_bytes(). Returns false if there is no memory, and then keeps the
  /// earlier bytes until drop().
  bool append(std::string_view bytes, base::Instant now);
  void drop() noexcept;

  std::uint64_t value_bytes() const noexcept { return value_bytes_; }
  std::uint64_t missing_bytes() const noexcept { return value_bytes_ - filled_bytes_; }

  /// For the shard: these return the full pieces of a complete value, and the rest for the record.
  Piece* first() const noexcept { return first_; }
  std::string_view rest() const noexcept {
    return has_rest() ? std::string_view(last_->bytes, last_bytes_) : std::string_view{};
  }
  /// Returns the piece that holds rest(), or null. The full pieces end there.
  const Piece* rest_piece() const noexcept { return has_rest() ? last_ : nullptr; }
  /// For the shard: gives up the full pieces to an item. Returns rest_piece().
  /// REQUIRES: the shard's lock has been held since the item was linked, because only this call
  /// ends the item's chain.
  [[nodiscard]] Piece* release_to_item() noexcept;

 private:
  /// The number of pieces that are taken from the shard at once.
  static constexpr std::size_t kBatch = 16;

  bool has_rest() const noexcept { return value_bytes_ % kPieceBytes != 0; }
  void swap(PendingValue& other) noexcept;
  bool add_piece(base::Instant now);

  Shard* shard_ = nullptr;
  Piece* first_ = nullptr;
  Piece* last_ = nullptr;
  Piece* before_last_ = nullptr;
  Piece* spare_ = nullptr;  // Of the last batch, not used yet.
  std::size_t last_bytes_ = 0;
  std::uint64_t value_bytes_ = 0;
  std::uint64_t filled_bytes_ = 0;
  std::uint64_t pieces_missing_ = 0;
  std::size_t pieces_asked_ = 0;  // They count in the shard's Transit.
};

}  // namespace kvferry::store

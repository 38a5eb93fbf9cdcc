// ItemRef pins the pieces of a large value while they are sent, even if the item is replaced or
// removed.
//
// Threads: it is created under the shard's lock, and its bytes are read without it. Any thread may
// release it, which takes that lock.
// Lifetime: It must be released before the store is destroyed. The views from take() are valid
//           until the reference is released.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "store/cache/piece_set.h"

namespace kvferry::store {

class Shard;

class ItemRef {
 public:
  ItemRef() = default;
  /// Adopts one reader count of the chain that starts at `first`.
  ItemRef(Shard& shard, Piece* first) noexcept : shard_(&shard), first_(first), at_(first) {}
  ItemRef(ItemRef&& other) noexcept
      : shard_(std::exchange(other.shard_, nullptr)),
        first_(std::exchange(other.first_, nullptr)),
        at_(std::exchange(other.at_, nullptr)) {}
  ItemRef& operator=(ItemRef&& other) noexcept {
    if (this != &other) {
      release();
      shard_ = std::exchange(other.shard_, nullptr);
      first_ = std::exchange(other.first_, nullptr);
      at_ = std::exchange(other.at_, nullptr);
    }
    return *this;
  }
  ItemRef(const ItemRef&) = delete;
  ItemRef& operator=(const ItemRef&) = delete;
  ~ItemRef() { release(); }

  explicit operator bool() const noexcept { return first_ != nullptr; }
  /// Returns the next piece, or an empty view after the last.
  std::string_view take() noexcept {
    if (at_ == nullptr) {
      return {};
    }
    const std::string_view bytes = at_->view();
    at_ = at_->next;
    return bytes;
  }
  /// Returns the piece that take() would return, or null.
  const Piece* peek() const noexcept { return at_; }
  bool has_more() const noexcept { return at_ != nullptr; }
  /// Takes all remaining pieces.
  void append_to(std::string& text) {
    while (has_more()) {
      text.append(take());
    }
  }
  /// Unpins the value. The calling thread must not be inside a visitor of the shard.
  void release() noexcept;

 private:
  Shard* shard_ = nullptr;
  Piece* first_ = nullptr;
  Piece* at_ = nullptr;
};

}  // namespace kvferry::store

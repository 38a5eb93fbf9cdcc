// CarryBuffer keeps an incomplete request or reply (a unit) contiguous until the rest arrives.
//
// Units are parsed in the receive buffer, and only a partial one at its end is copied here. The
// next receive copies enough to complete that unit, and then parses in place again. An empty buffer
// holds no memory.
//
// Threads: one.
// Lifetime: The BlockPool must outlive the buffer. A view is valid until the buffer next changes.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <span>
#include <string_view>

#include "core/base/byte_chain.h"

namespace kvferry::base {

class CarryBuffer {
 public:
  CarryBuffer() = default;
  CarryBuffer(const CarryBuffer&) = delete;
  CarryBuffer& operator=(const CarryBuffer&) = delete;
  ~CarryBuffer() { clear(); }

  bool empty() const noexcept { return begin_ == end_; }
  std::size_t size() const noexcept { return end_ - begin_; }
  std::string_view view() const noexcept { return {memory_ + begin_, size()}; }

  /// Copies `bytes` to the end. Small contents live in a block of `pool`, larger ones on the heap,
  /// charged to its budget.
  void append(BlockPool& pool, std::string_view bytes) noexcept;
  /// Drops `bytes` (at most size()) from the front; gives the memory back when nothing is left.
  void consume(std::size_t bytes) noexcept {
    begin_ += bytes;
    if (begin_ == end_) {
      clear();
    }
  }
  void clear() noexcept;

  /// `consume_units` may give the size of the incomplete unit, which then grows without copies.
  void expect(std::size_t unit_bytes) noexcept { expected_bytes_ = unit_bytes; }
  /// Returns the free space for the rest of an expected unit. feed() does not copy bytes that were
  /// received there.
  std::span<char> space() const noexcept {
    return {memory_ + end_, expected_bytes_ > size() ? capacity_ - end_ : 0};
  }

  /// Passes the carried bytes and then `bytes` to `consume_units(view)`, and carries what is left.
  /// That function takes any number of whole units from the front of the view and returns their
  /// size, or 0 if it needs more bytes.
  template <typename Consume>
  void feed(BlockPool& pool, std::string_view bytes, Consume consume_units) {
    expected_bytes_ = 0;
    if (!empty()) {
      if (bytes.data() == memory_ + end_ && end_ != capacity_) {
        commit(bytes.size());
        bytes = {};
      }
      const std::size_t carried = size();
      const std::size_t peek = std::min(bytes.size(), kPeekBytes);
      append(pool, bytes.substr(0, peek));
      bytes.remove_prefix(peek);
      std::size_t taken = consume_units(view());
      if (taken < carried && !bytes.empty()) {
        append(pool, bytes);
        bytes = {};
        consume(taken);
        taken = empty() ? 0 : consume_units(view());
        consume(taken);
        return;
      }
      if (taken < carried || bytes.empty()) {
        consume(taken);
        return;
      }
      // The carried unit is complete. The bytes copied beyond it are also still in front of
      // `bytes`, so parsing continues in place.
      bytes = std::string_view(bytes.data() - (carried + peek - taken),
                               bytes.size() + (carried + peek - taken));
      clear();
    }
    const std::size_t taken = bytes.empty() ? 0 : consume_units(bytes);
    if (taken < bytes.size()) {
      append(pool, bytes.substr(taken));
    }
  }

 private:
  /// How much is copied to complete a carried unit. Most units are shorter.
  static constexpr std::size_t kPeekBytes = 2048;

  void grow(BlockPool& pool, std::size_t bytes) noexcept;
  void commit(std::size_t bytes) noexcept;

  char* memory_ = nullptr;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
  std::size_t capacity_ = 0;
  std::size_t expected_bytes_ = 0;
  BlockPool* heap_pool_ =
      nullptr;  // Set while the memory is on the heap and charged to this pool's budget.
};

}  // namespace kvferry::base

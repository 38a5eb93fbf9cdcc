// Batch: the write buffer, and the entries in it that one round of the writer thread writes.
//
// Threads: The writer thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "store/flash/entry.h"
#include "store/flash/format.h"
#include "store/flash/options.h"

namespace kvferry::flash {

inline constexpr std::size_t kBatchItemsMax = 8192;

struct BatchItem {
  Entry entry{};            // It has a location once the item has a place in the log.
  Location source{};        // Where compaction found it.
  std::size_t at = 0;       // Where its head is in the buffer.
  std::uint64_t owner = 0;  // See Owners.
  Stream stream = Stream::Default;
  bool is_written = false;
};

class Batch {
 public:
  explicit Batch(std::size_t bytes);

  /// Removes all items, which invalidates the views and pointers that the functions below return.
  void clear() noexcept;
  /// Returns how many bytes of key and value the next item may have.
  std::size_t room_bytes() const noexcept;
  /// Records that an item was left out for lack of room, so that another round follows at once.
  void set_overflowed() noexcept { has_overflowed_ = true; }
  bool has_overflowed() const noexcept { return has_overflowed_; }

  /// Adds an item, and returns where its value must be copied to. REQUIRES: There is room.
  /// Copy the value, and call seal() before the next add().
  char* add(std::string_view key, std::size_t value_bytes, Stream stream);
  /// Computes the checksum of the last item, whose value is now complete.
  void seal() noexcept;
  /// Adds an item whose bytes were read into buffer().
  void add_in_place(const BatchItem& item);

  std::span<BatchItem> items() noexcept { return items_; }
  std::span<char> buffer() noexcept { return {buffer_.get(), capacity_bytes_}; }
  std::string_view key_of(const BatchItem& item) const noexcept {
    return {buffer_.get() + item.at + kEntryHeadBytes, item.entry.key_bytes};
  }
  std::string_view value_of(const BatchItem& item) const noexcept {
    return {buffer_.get() + item.at + kEntryHeadBytes + item.entry.key_bytes,
            item.entry.value_bytes};
  }

 private:
  std::unique_ptr<char[]> buffer_;
  std::size_t capacity_bytes_;
  std::size_t used_bytes_ = 0;
  std::vector<BatchItem> items_;
  bool has_overflowed_ = false;
};

}  // namespace kvferry::flash

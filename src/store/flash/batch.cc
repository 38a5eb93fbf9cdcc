#include "store/flash/batch.h"

#include "core/base/check.h"

namespace kvferry::flash {

Batch::Batch(std::size_t bytes)
    : buffer_(std::make_unique_for_overwrite<char[]>(bytes)), capacity_bytes_(bytes) {
  items_.reserve(kBatchItemsMax);
}

void Batch::clear() noexcept {
  items_.clear();
  used_bytes_ = 0;
  has_overflowed_ = false;
}

std::size_t Batch::room_bytes() const noexcept {
  const std::size_t left = capacity_bytes_ - used_bytes_;
  return items_.size() < kBatchItemsMax && left > kEntryHeadBytes ? left - kEntryHeadBytes : 0;
}

char* Batch::add(std::string_view key, std::size_t value_bytes, Stream stream) {
  KVF_CHECK(!key.empty() && key.size() <= UINT8_MAX && key.size() + value_bytes <= room_bytes());
  const BatchItem item{.entry = {.value_bytes = static_cast<std::uint32_t>(value_bytes),
                                 .key_bytes = static_cast<std::uint8_t>(key.size())},
                       .at = used_bytes_,
                       .stream = stream};
  items_.push_back(item);
  used_bytes_ += stored_bytes(item.entry);
  char* const key_at = buffer_.get() + item.at + kEntryHeadBytes;
  return key_at + key.copy(key_at, key.size());
}

void Batch::seal() noexcept {
  BatchItem& item = items_.back();
  item.entry.checksum = checksum_of(
      {buffer_.get() + item.at + kEntryHeadBytes, stored_bytes(item.entry) - kEntryHeadBytes});
}

void Batch::add_in_place(const BatchItem& item) {
  KVF_CHECK(items_.size() < kBatchItemsMax &&
            item.at + stored_bytes(item.entry) <= capacity_bytes_);
  items_.push_back(item);
}

}  // namespace kvferry::flash

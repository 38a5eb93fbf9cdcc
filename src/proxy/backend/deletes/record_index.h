// RecordIndex finds a record in a delete log by its checksum, so that a key which is written again
// and again takes its room only once. The caller must compare the record at the offset.
//
// It takes at most 22 bytes for each record, and half as much again while it grows.
//
// Threads: The log's lock guards it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/placement/little_endian.h"

namespace kvferry::backend {

class RecordIndex {
 public:
  /// Returns the offset of the latest record with the checksum of the packed `record`.
  std::optional<std::uint64_t> find(std::string_view record) const {
    const std::uint32_t offset = slots_.empty() ? 0 : slots_[slot_of(checksum_of(record))].offset;
    return offset == 0 ? std::nullopt : std::optional<std::uint64_t>(offset);
  }

  /// `offset` is not 0. Records beyond the first 4 GiB are left out.
  void add(std::string_view record, std::uint64_t offset) {
    if (offset > std::numeric_limits<std::uint32_t>::max()) {
      return;
    }
    if (4 * used_ >= 3 * slots_.size()) {
      grow();
    }
    Slot& slot = slots_[slot_of(checksum_of(record))];
    used_ += slot.offset == 0 ? 1 : 0;
    slot = {.checksum = checksum_of(record), .offset = static_cast<std::uint32_t>(offset)};
  }

 private:
  struct Slot {
    std::uint32_t checksum = 0;
    std::uint32_t offset = 0;  // 0: the slot is free.
  };
  static constexpr std::size_t kSlotsMin = 16;

  static std::uint32_t checksum_of(std::string_view record) {
    return placement::load_little32(&record.front());
  }

  std::size_t slot_of(std::uint32_t checksum) const {
    // The multiplication spreads the checksums of keys that a CRC has placed on one server.
    std::size_t at = (checksum * std::uint64_t{0x9e3779b97f4a7c15} >> 32U) & (slots_.size() - 1);
    while (slots_[at].offset != 0 && slots_[at].checksum != checksum) {
      at = (at + 1) & (slots_.size() - 1);
    }
    return at;
  }

  void grow() {
    const std::size_t count = slots_.empty() ? kSlotsMin : 2 * slots_.size();
    for (const Slot& slot : std::exchange(slots_, std::vector<Slot>(count))) {
      if (slot.offset != 0) {
        slots_[slot_of(slot.checksum)] = slot;
      }
    }
  }

  std::vector<Slot> slots_;  // Their number is 0 or a power of two.
  std::size_t used_ = 0;
};

}  // namespace kvferry::backend

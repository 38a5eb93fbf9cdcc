// Entry: the place and the checksum of one value in the flash log. It is the ticket for a read.
//
// The checksum stays the same when compaction moves the value, so it also identifies the value.
// Threads: Values.
#pragma once

#include <cstdint>
#include <string_view>

namespace kvferry::flash {

struct Location {
  std::uint32_t page = 0;        // Pages are numbered through all files.
  std::uint32_t generation = 0;  // Each use of a page has its own number, which is never 0.
  std::uint32_t offset = 0;      // From the start of the page.

  friend bool operator==(const Location&, const Location&) = default;
};

struct Entry {
  std::uint64_t checksum = 0;  // Of the key and the value.
  Location location{};
  std::uint32_t value_bytes = 0;
  std::uint8_t key_bytes = 0;

  bool has_same_value(const Entry& other) const noexcept {
    return checksum == other.checksum && value_bytes == other.value_bytes;
  }
  friend bool operator==(const Entry&, const Entry&) = default;
};

enum class FetchStatus : std::uint8_t {
  Ok,
  Gone,     // The page was dropped or reused. The value may have moved elsewhere.
  Damaged,  // The bytes do not match their checksum.
  Failed,   // The disk reported an error.
};

/// The outcome of reading an entry.
struct Fetched {
  FetchStatus status = FetchStatus::Failed;
  Entry entry{};
  std::string_view value{};  // It is empty unless the status is Ok.
};

}  // namespace kvferry::flash

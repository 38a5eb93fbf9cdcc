// ArrayWalker: finds where each element of a RESP array ends, in input that arrives in any pieces.
//
//   *3\r\n $1\r\na\r\n :2\r\n *1\r\n+x\r\n      gives a Head with count() 3, then three Elements
//
// A set counts as an array, and a null array has the count -1. Elements may be arrays themselves.
//
// Lifetime: it keeps no bytes except those of the header line.
// Threads:  one user at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/protocol/resp/reply_scanner.h"

namespace kvferry::resp {

class ArrayWalker {
 public:
  enum class Found : std::uint8_t {
    More,     // All bytes were consumed, and nothing has ended.
    Head,     // The header line has ended, and count() is valid.
    Element,  // An element ends.
    Bad,      // The input is not an array, or continues after its end.
  };
  struct Step {
    Found found;
    std::size_t taken_bytes;
  };

  /// Consumes `bytes`, which must not be empty, up to the end of the header or the next element.
  Step next(std::string_view bytes) noexcept;

  /// Returns the number of elements once has_head() is true, or -1 for a null array.
  std::int64_t count() const noexcept { return count_; }
  bool has_head() const noexcept { return is_counted_; }
  /// Whether the last element has ended.
  bool is_over() const noexcept { return is_counted_ && left_ == 0; }

 private:
  Step take_head(std::string_view bytes) noexcept;
  bool read_head(std::string_view line) noexcept;

  ReplyScanner scanner_;
  std::array<char, 24> head_{};  // The type, a sign and 19 digits, "\r\n".
  std::size_t head_bytes_ = 0;
  std::int64_t count_ = 0;
  std::int64_t left_ = 0;
  bool is_counted_ = false;
};

}  // namespace kvferry::resp

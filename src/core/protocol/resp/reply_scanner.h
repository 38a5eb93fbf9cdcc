// ReplyScanner: finds where each RESP2 or RESP3 reply of a Redis server ends.
//
// The caller passes each byte once, in pieces of any size. The scanner keeps none, so scanned bytes
// can be forwarded at once. An attribute counts as the start of the reply that it describes. A push
// is a separate reply with type() '>', which answers no request.
//
// Source:  redis.io, "Redis serialization protocol specification".
// Memory:  constant. Depth and line length are not limited, because a script can return any.
// Threads: one user at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace kvferry::resp {

/// Readers keep a simple string, an error or a number in one piece up to this length.
inline constexpr std::size_t kReplyLineBytesMax = std::size_t{64} * 1024;
/// The most elements of an array, set or push. A map may have half as many pairs.
inline constexpr std::int64_t kElementsMax = (std::int64_t{1} << 31) - 1;

class ReplyScanner {
 public:
  enum class State : std::uint8_t {
    More,  // All bytes were consumed, and the reply continues.
    End,   // The reply ends with the last consumed byte.
    Bad,   // The bytes are not RESP, so the framing is lost.
  };
  struct Scan {
    State state;
    std::size_t taken_bytes;
  };

  /// After End, the next call starts the next reply. The scanner is unusable after Bad.
  Scan scan(std::string_view bytes) noexcept;

  /// Returns the first byte of the current or just completed reply, one of "+-:$*_,#!=(%~>".
  char type() const noexcept { return type_; }
  /// Whether no reply is in progress.
  bool is_between() const noexcept { return is_between_; }
  /// Once a reply that is an aggregate has ended, these return the number of its direct elements
  /// and the number of null values at any depth.
  std::uint32_t element_count() const noexcept { return element_count_; }
  std::uint32_t null_count() const noexcept { return null_count_; }

 private:
  enum class Phase : std::uint8_t { Type, Line, Number, Bulk, BulkEnd };
  enum class Step : std::uint8_t { Go, End, Bad };

  /// Whether the current element is the reply itself, or an attribute in front of it.
  bool is_outermost() const noexcept { return elements_left_ == 1 && !is_in_aggregate_; }
  Step take(std::string_view bytes, std::size_t& at) noexcept;
  Step take_type(char byte) noexcept;
  Step take_line(std::string_view bytes, std::size_t& at) noexcept;
  Step take_number(char byte) noexcept;
  void take_bulk(std::string_view bytes, std::size_t& at) noexcept;
  Step take_bulk_end(char byte) noexcept;
  void expect_bulk(std::uint64_t bytes) noexcept;
  Step on_number() noexcept;
  Step on_bulk_length(std::int64_t length) noexcept;
  Step on_count(std::int64_t count) noexcept;
  /// An element, or the reply, has ended.
  Step on_element() noexcept;
  void begin_aggregate(std::uint32_t element_count) noexcept;
  Step end_reply() noexcept;

  Phase phase_ = Phase::Type;
  char type_ = 0;
  char element_type_ = 0;
  char last_byte_ = 0;  // Of the line so far.
  bool is_between_ = true;
  bool is_in_aggregate_ = false;  // The reply is an aggregate, and its count has been read.
  std::uint8_t number_bytes_ = 0;
  /// A sign, 19 digits and the "\r".
  std::array<char, 21> number_{};
  std::uint32_t element_count_ = 0;
  std::uint32_t null_count_ = 0;
  std::uint64_t bulk_left_ = 0;
  /// The elements that the reply still needs, summed over all levels of nesting.
  std::int64_t elements_left_ = 1;
};

}  // namespace kvferry::resp

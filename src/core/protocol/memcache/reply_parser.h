// ReplyParser finds the end of a memcached reply that arrives in arbitrary pieces. It returns each
// part as soon as possible, so that a large value is never buffered whole.
//
//   Idle --start--> Line --line with a value--> Value --its line end--> Line (Retrieval) or Idle
//                     \--last line--> Idle
//
// A chunk ends at a line end or inside a value. The caller keeps an incomplete line.
//
// Errors:    After a ReplyError the caller must close the backend connection, whose framing is
//            lost. Earlier chunks of the reply may already have been forwarded.
// Threads:   Each backend connection needs its own parser.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/base/parsed.h"
#include "core/protocol/memcache/reply.h"

namespace kvferry::memcache {

class ReplyParser {
 public:
  /// Starts a reply of the form `kind`, and discards any unfinished one.
  void start(ReplyKind kind) noexcept;

  /// Consumes the longest prefix of `bytes` that belongs to the reply. `bytes` must start where the
  /// last chunk ended, but may have moved in memory. After the last chunk or a failure, the caller
  /// must call start() again.
  base::Parsed<ReplyChunk, ReplyError> next(std::string_view bytes) noexcept;

  /// Returns the missing bytes of the current value and its line end, or 0 outside a value.
  std::uint64_t value_bytes_left() const noexcept { return left_bytes_; }

  /// The number of values that the reply has had so far.
  std::uint32_t value_count() const noexcept { return value_count_; }

  /// Returns how many bytes of lines the parser has examined since its construction.
  std::uint64_t scanned_bytes_for_test() const noexcept { return scanned_bytes_; }

 private:
  using Outcome = base::Parsed<ReplyChunk, ReplyError>;
  enum class Phase : std::uint8_t { Idle, Line, Value };
  enum class Verdict : std::uint8_t { Last, ValueFollows, LineFollows, Failed };

  bool take_item_header(std::string_view bytes, std::size_t& at) noexcept;
  std::string_view take_line(std::string_view bytes) noexcept;
  Verdict on_line(std::string_view line) noexcept;
  Verdict on_retrieval_line(std::string_view line, ReplyCode code) noexcept;
  Verdict fail(ReplyError error) noexcept;
  bool take_value(std::string_view bytes, std::size_t& at) noexcept;
  Outcome chunk(std::size_t size_bytes, bool is_last) noexcept;
  Outcome chunk_so_far(std::size_t size_bytes) noexcept;
  Outcome failed() noexcept;

  std::uint64_t left_bytes_ = 0;    // Rest of the current value, with its line end.
  std::size_t searched_bytes_ = 0;  // Bytes of the current line known to hold no line end.
  std::uint64_t scanned_bytes_ = 0;
  std::uint32_t value_count_ = 0;
  Phase phase_ = Phase::Idle;
  ReplyKind kind_ = ReplyKind::Line;
  ReplyCode code_ = ReplyCode::None;
  ReplyError error_ = ReplyError::None;
  bool is_first_chunk_ = true;
};

/// The header line of a value: "VALUE <key> <flags> <bytes> ..." or "VA <bytes> ...".
struct ValueHeader {
  std::string_view key;  // Empty for VA.
  std::uint64_t value_bytes = 0;
};
/// Returns false if the key is missing or the length is invalid. `line` may include its line end.
/// On success `header.key` points into `line`.
bool read_value_header(std::string_view line, ValueHeader& header) noexcept;

}  // namespace kvferry::memcache

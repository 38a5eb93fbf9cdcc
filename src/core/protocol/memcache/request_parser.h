// RequestParser parses memcached text and meta requests that arrive in arbitrary pieces.
//
//   Line --line end, value expected--> Value --value complete--> Line
//    |  \--line end, no value--------------------------------> Line
//    \--over the limit, no line end yet--> LongLine --line end--> Line
//
// The caller passes all buffered bytes of the current request, from its first byte. They may move
// in memory between calls. The parser examines each byte once, except that it parses a storage line
// again when the value is complete.
//
// Errors:    On a ParseFailure the caller consumes size_bytes, discards skip_bytes, replies with
//            error_line(), and continues unless closes_connection(). After LineTooLong, the rest of
//            the line comes as failures with RequestError::None, which the caller only consumes.
// Threads:   Each session needs its own parser.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/base/parsed.h"
#include "core/protocol/memcache/request.h"

namespace kvferry::memcache {

class RequestParser {
 public:
  explicit RequestParser(const ParserLimits& limits) noexcept : limits_(limits) {}

  /// Parses the request at the front of `bytes`, without allocating or reading beyond them. After
  /// need_more, the next call must have at least one more byte. After any other result, the parser
  /// is ready for the next request.
  base::Parsed<Request, ParseFailure> parse(std::string_view bytes) noexcept;

  /// Returns the request's total size as a hint for the buffer, or 0 while its line is incomplete.
  std::size_t needed_bytes() const noexcept { return phase_ == Phase::Value ? needed_bytes_ : 0; }

  /// Returns true while the rest of a refused line is being discarded.
  bool is_skipping_line() const noexcept { return phase_ == Phase::LongLine; }

  /// Returns how many bytes the parser has examined since its construction.
  std::uint64_t scanned_bytes_for_test() const noexcept { return scanned_bytes_; }

 private:
  using Outcome = base::Parsed<Request, ParseFailure>;
  enum class Phase : std::uint8_t { Line, Value, LongLine };

  Outcome on_line(std::string_view bytes, std::size_t line_bytes) noexcept;
  Outcome on_line_without_end(std::string_view bytes) noexcept;
  Outcome on_long_line(std::string_view bytes) noexcept;
  Outcome finish_value(std::string_view bytes, Request& request) noexcept;

  ParserLimits limits_;
  Phase phase_ = Phase::Line;
  std::size_t searched_bytes_ = 0;  // Bytes of the line known to hold no line end.
  std::size_t line_bytes_ = 0;      // In phase Value.
  std::size_t needed_bytes_ = 0;    // In phase Value: line, value, and its line end.
  std::uint64_t scanned_bytes_ = 0;
};

}  // namespace kvferry::memcache

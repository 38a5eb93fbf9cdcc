// The parsed form of a Redis client's request, its limits and its protocol errors.
//
// Source:  redis.io, "Redis serialization protocol specification"; redis-server 7.0's error texts.
// Threads: values and pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace kvferry::resp {

/// The limit for an inline request, and for a line that holds a count or a length.
inline constexpr std::size_t kLineBytesMax = std::size_t{64} * 1024;
inline constexpr std::uint64_t kBulkBytesMaxDefault = std::uint64_t{512} * 1024 * 1024;
inline constexpr std::uint32_t kArgsMaxDefault = 1024 * 1024;
/// These two limits apply until a client has authenticated.
inline constexpr std::uint64_t kBulkBytesMaxUnknown = 16384;
inline constexpr std::uint32_t kArgsMaxUnknown = 10;

/// Consecutive arguments of a request, whose first argument is the command name. A request is
/// usually one run. An argument that reaches ParserLimits::stream_bytes_min is streamed, and
/// divides the request into a run before it and a run after it.
struct RequestRun {
  /// They point into the input, or into the parser for an inline request.
  std::span<const std::string_view> args;
  std::uint32_t first_index = 0;  // The index of args.front() in the request.
  std::uint32_t arg_count = 0;    // Of the whole request.
  /// If not 0, the size of the next argument. The caller consumes it and its line end without the
  /// parser.
  std::uint64_t streamed_bytes = 0;
  bool is_inline = false;
  std::size_t size_bytes = 0;  // The input that the run consumes.

  bool is_first() const noexcept { return first_index == 0; }
  /// No other run of the same request follows, though a streamed argument may.
  bool is_last() const noexcept {
    return first_index + args.size() + (streamed_bytes != 0 ? 1 : 0) == arg_count;
  }
};

enum class RequestError : std::uint8_t {
  None,
  BadCount,
  BadLength,
  NoBulk,  // An element is not a bulk string.
  CountLineTooLong,
  LengthLineTooLong,
  InlineTooLong,
  UnbalancedQuotes,
  UnknownClientCount,   // Too many arguments before authentication.
  UnknownClientLength,  // Too long an argument before authentication.
  NoLineEnd,            // A bulk string has no line end. redis-server does not check this.
  Browser,              // An HTTP request, which is closed without a reply.
};

/// Every failure loses the framing, so the caller must close the connection.
struct ParseFailure {
  RequestError error = RequestError::None;
  char found = 0;  // For NoBulk: the unexpected byte.
};

/// Appends the error reply with its line end, or nothing for Browser.
void append_error_line(const ParseFailure& failure, std::string& line);

}  // namespace kvferry::resp

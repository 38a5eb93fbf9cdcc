// AnyReplyParser finds the end of a memcached reply from the reply's own first word, without
// knowing the request. It follows memcached's built-in proxy, which forwards any well-formed reply.
//
//   Idle --start--> Line --value follows--> Value --of VALUE--> End --"END\r\n"--> Idle
//                     \--one line--> Idle     \--of VA--> Idle
//                                              \--of VALUE, wide--> Line
//
// Unlike ReplyParser, it accepts an unknown two-letter word (ReplyCode::Other), and rejects STAT
// and VERSION. A reply has at most one value, unless it is wide, which means that it answers a get
// of several keys.
//
// Source:    docs/reference/routelib.md, "Responses".
// Errors:    After an AnyReplyError the caller must close the backend connection, whose framing is
//            lost. Earlier chunks of the reply may already have been forwarded.
// Threads:   Each backend connection needs its own parser.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/base/parsed.h"
#include "core/protocol/memcache/reply.h"

namespace kvferry::memcache {

/// The parser rejects larger values.
inline constexpr std::uint64_t kAnyReplyValueBytesMax = std::uint64_t{1} << 30;

enum class AnyReplyError : std::uint8_t {
  None,
  NoReply,     // An unknown first word, a bad number, or a line that is too long.
  Unhandled,   // STAT or VERSION, which answer no routed request.
  MissingEnd,  // A VALUE block is followed by neither END nor, in a wide reply, another block.
  TooLarge,    // A value over kAnyReplyValueBytesMax.
};

class AnyReplyParser {
 public:
  /// Starts a reply, and discards any unfinished one.
  void start(bool is_wide = false) noexcept;

  /// Consumes the longest prefix of `bytes` that belongs to the reply, except an unfinished line.
  /// `bytes` must start where the last chunk ended, but may have moved in memory. After the last
  /// chunk or a failure, the caller must call start() again.
  base::Parsed<ReplyChunk, AnyReplyError> next(std::string_view bytes) noexcept;

  /// After a failure, returns the offset of the bad input in the bytes of that call.
  std::size_t failed_at() const noexcept { return failed_at_; }
  /// The number of values that the reply has had since start().
  std::uint32_t value_count() const noexcept { return value_count_; }

 private:
  using Outcome = base::Parsed<ReplyChunk, AnyReplyError>;
  enum class Phase : std::uint8_t { Idle, Line, Value, End };

  /// These return true if the phase has ended. Otherwise they need more bytes, or have set error_.
  bool take_line(std::string_view bytes, std::size_t& at) noexcept;
  bool take_value(std::string_view bytes, std::size_t& at) noexcept;
  bool take_end(std::string_view bytes, std::size_t& at) noexcept;
  Phase phase_after(std::string_view line) noexcept;
  Phase phase_between(std::string_view line) noexcept;
  Phase value_phase(std::string_view line) noexcept;
  Outcome chunk(std::size_t size_bytes, bool is_last) noexcept;

  std::uint64_t left_bytes_ = 0;    // Rest of the current value, with its line end.
  std::size_t searched_bytes_ = 0;  // Bytes of the current line known to hold no line end.
  std::size_t failed_at_ = 0;
  std::uint32_t value_count_ = 0;
  Phase phase_ = Phase::Idle;
  ReplyCode code_ = ReplyCode::None;
  AnyReplyError error_ = AnyReplyError::None;
  bool is_first_chunk_ = true;
  bool is_wide_ = false;
};

}  // namespace kvferry::memcache

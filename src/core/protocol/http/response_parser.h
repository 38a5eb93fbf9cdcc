// ResponseParser parses one HTTP response from a byte stream.
//
//   Status --> Fields --> Sized | UntilEnd ----------------> Done
//                 +-----> ChunkSize --(size 0)---------------^
//                           ^  +--> Chunk --> ChunkEnd --+
//                           +----------------------------+
//
// A connection carries one response, so the parser ignores what follows it, including trailers.
//
// Source:    RFC 9112 sections 4 to 7. Lines may end with a bare LF, which simple services send.
// Limits:    kHeadBytesMax limits the head and each line between chunks. The caller must limit the
//            body, which can be endless.
// Errors:    After an error the caller must close the connection.
// Threads:   Each connection needs its own parser.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/clock.h"
#include "core/base/result.h"

namespace kvferry::http {

/// Returns the wait that a Retry-After field asks for. `value` is a number of seconds or a date in
/// the form "Sun, 06 Nov 1994 08:49:37 GMT". Returns nothing for any other text.
std::optional<base::Seconds> parse_retry_after(const std::string& value, base::WallTime now);

class ResponseParser {
 public:
  /// Consumes the next `bytes` of the stream, and appends their share of the body to `body`.
  base::Result<void> parse(std::string_view bytes, std::string& body);

  /// Returns 0 until the status line has arrived.
  int status() const noexcept { return status_; }
  /// Returns the value of the field Retry-After, which is empty if there is none.
  const std::string& retry_after() const noexcept { return retry_after_; }
  bool is_done() const noexcept { return phase_ == Phase::Done; }
  /// Whether the response is complete if the stream ends here.
  bool may_end() const noexcept { return is_done() || phase_ == Phase::UntilEnd; }

 private:
  enum class Phase : std::uint8_t {
    Status,
    Fields,
    Sized,
    UntilEnd,
    ChunkSize,
    Chunk,
    ChunkEnd,
    Done
  };

  void take_body(std::string_view& bytes, std::string& body);
  base::Result<void> take_line(std::string_view& bytes);
  base::Result<void> on_line(std::string_view line);
  base::Result<void> on_status(std::string_view line);
  base::Result<void> on_field(std::string_view line);

  Phase phase_ = Phase::Status;
  Phase body_phase_ = Phase::UntilEnd;  // Phase after the head, given the headers so far.
  int status_ = 0;
  std::size_t left_bytes_ = 0;     // Of the body or the chunk.
  std::size_t framing_bytes_ = 0;  // Since the last byte of the body.
  std::string line_;
  std::string retry_after_;
};

}  // namespace kvferry::http

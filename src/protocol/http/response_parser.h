// ResponseParser: the response to one request of ours, from a stream of bytes.
//
//   Status --> Fields --> Sized | UntilEnd ----------------> Done
//                 +-----> ChunkSize --(size 0)---------------^
//                           ^  +--> Chunk --> ChunkEnd --+
//                           +----------------------------+
//
// Source:    RFC 9112 sections 4 to 7. Lines may end with LF alone, as those of simple services do.
//            A connection carries one response, so what follows it, trailers too, is ignored.
// Units:     bytes. The head, and each line between chunks, has at most kHeadBytesMax. A body may
//            be endless: its limit is the caller's.
// Errors:    final; close the connection.
// Threads:   none of its own; one parser a connection.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"

namespace kvferry::http {

class ResponseParser {
 public:
  /// Takes the next `bytes` of the stream, and appends what they have of the body to `body`.
  base::Result<void> parse(std::string_view bytes, std::string& body);

  /// 0 until the status line is there.
  int status() const noexcept { return status_; }
  bool is_done() const noexcept { return phase_ == Phase::Done; }
  /// Whether the response is whole if the stream ends here.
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
  Phase body_phase_ = Phase::UntilEnd;  // What follows the head, by the fields so far.
  int status_ = 0;
  std::size_t left_bytes_ = 0;     // Of the body or the chunk.
  std::size_t framing_bytes_ = 0;  // Since the last byte of the body.
  std::string line_;
};

}  // namespace kvferry::http

// RespReader: divides the input of a link into the replies of a Redis server.
// A link is one connection to a backend.
//
// A complete reply is one chunk. An incomplete one stays with the caller until it has
// kReplyPartBytesMin bytes, and is then returned in chunks. Small replies are therefore never
// split, and a first chunk holds the whole first line, or at least resp::kReplyLineBytesMax of it.
//
// Lifetime: it keeps no bytes. The caller passes unconsumed bytes again, followed by new ones.
// Threads:  one user at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/base/parsed.h"
#include "core/protocol/memcache/reply.h"
#include "core/protocol/resp/reply_scanner.h"
#include "core/protocol/resp/short_reply.h"

namespace kvferry::backend {

/// An incomplete reply is forwarded in parts once it has this many bytes.
inline constexpr std::size_t kReplyPartBytesMin = 4096;

/// A run of bytes of one reply.
struct RespChunk {
  std::size_t size_bytes = 0;
  memcache::ReplyCode code = memcache::ReplyCode::None;  // Of the whole reply.
  bool is_first = false;
  bool is_last = false;
  bool is_push = false;  // It answers no request.
};

class RespReader {
 public:
  /// A failure means that the bytes are not RESP, so the framing is lost.
  using Outcome = base::Parsed<RespChunk, bool>;

  /// Returns the next chunk. `bytes` must not be empty, and must begin where the last chunk ended.
  Outcome next(std::string_view bytes) noexcept {
    if (is_between()) [[likely]] {
      const std::size_t size = resp::short_reply_size(bytes);
      if (size != 0) [[likely]] {
        return Outcome::done(RespChunk{.size_bytes = size,
                                       .code = code_of(bytes[0], bytes[1]),
                                       .is_first = true,
                                       .is_last = true});
      }
    }
    return scan(bytes);
  }

  /// Whether no reply is in progress.
  bool is_between() const noexcept { return seen_bytes_ == 0 && scanner_.is_between(); }
  /// Describes the last reply if that was an aggregate.
  const resp::ReplyScanner& scanner() const noexcept { return scanner_; }
  /// Resets the reader for a new connection.
  void restart() noexcept { *this = RespReader(); }

 private:
  static memcache::ReplyCode code_of(char first, char second) noexcept;
  Outcome scan(std::string_view bytes) noexcept;
  bool may_pass_on(std::size_t bytes) const noexcept;

  resp::ReplyScanner scanner_;
  std::size_t seen_bytes_ = 0;  // Scanned, and in no chunk yet.
  memcache::ReplyCode code_ = memcache::ReplyCode::None;
  bool is_begun_ = false;  // A chunk of this reply has been returned.
  bool is_push_ = false;
};

}  // namespace kvferry::backend

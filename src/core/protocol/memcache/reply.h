// These types classify memcached replies, and the reasons for rejecting one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/protocol/memcache/command.h"

namespace kvferry::memcache {

/// The longest reply line that is accepted, including its line end.
inline constexpr std::size_t kReplyLineBytesMax = 2048;

/// The form of the reply that a request expects.
enum class ReplyKind : std::uint8_t {
  Line,       // One line: STORED, 42, VERSION ...
  Retrieval,  // Any number of VALUE blocks, then END; or one error line.
  Meta,       // One line; VA is followed by a value.
  Stats,      // Any number of STAT lines, then END; or one error line.
};
ReplyKind reply_kind_of(Command command) noexcept;

/// The first word of a reply. A retrieval has Value if it has at least one hit, whatever follows,
/// and End for a miss.
enum class ReplyCode : std::uint8_t {
  None,
  Value,
  End,
  Stored,
  NotStored,
  Exists,
  NotFound,
  Deleted,
  Touched,
  Ok,
  Number,
  Version,
  MetaHd,
  MetaVa,
  MetaEn,
  MetaNs,
  MetaEx,
  MetaNf,
  MetaMn,
  MetaMe,
  Error,
  ClientError,
  ServerError,
  Other,
};
inline bool is_error(ReplyCode code) noexcept {
  return code >= ReplyCode::Error && code <= ReplyCode::ServerError;
}
inline bool is_meta(ReplyCode code) noexcept {
  return code >= ReplyCode::MetaHd && code <= ReplyCode::MetaMe;
}

/// The line that ends the reply to a classic retrieval command.
inline constexpr std::string_view kEndLine = "END\r\n";

/// Returns the code for the first word of `line`, or None if no memcached reply starts that way.
/// `line` may include its line end.
ReplyCode find_reply_code(std::string_view line) noexcept;

/// Why a backend's bytes are not a valid reply. The connection's framing is lost.
enum class ReplyError : std::uint8_t {
  None,
  Unexpected,   // A word that does not answer this kind of request.
  BadLength,    // The length of a value is missing, not a number, or out of range.
  BadValueEnd,  // The value does not end in "\r\n".
  LineTooLong,
};

/// A consecutive part of one reply.
struct ReplyChunk {
  std::size_t size_bytes = 0;
  ReplyCode code = ReplyCode::None;  // The same in all chunks of a reply.
  bool is_first = false;
  bool is_last = false;
};

/// Whether a line with `code` is part of the reply to a `get` that has not failed.
constexpr bool is_of_items(ReplyCode code) {
  return code == ReplyCode::Value || code == ReplyCode::End;
}

}  // namespace kvferry::memcache

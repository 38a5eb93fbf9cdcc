// These pure functions parse the numeric arguments of the classic commands, for code that executes
// them. A proxy forwards the arguments without parsing them.
//
// Source:    memcached protocol.txt. All numbers are decimal, and their ranges are checked.
// Errors:    An ArgsError maps to memcached's exact error line. The request's value has already
//            been read by then.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/protocol/memcache/request.h"

namespace kvferry::memcache {

/// It has four bytes, so that TouchArgs has no padding. g++ returns that struct in one register and
/// tests the flags of a shift, which valgrind reports as undefined if any shifted bit is.
enum class ArgsError : std::uint32_t { None, BadLine, BadExptime, BadDelta };
/// Returns the reply for `error`, including its "\r\n".
std::string_view args_error_line(ArgsError error) noexcept;

/// The arguments of set, add, replace, append, prepend and cas.
struct StorageArgs {
  ArgsError error = ArgsError::None;
  std::uint32_t client_flags = 0;
  std::int32_t exptime = 0;      // As sent: relative seconds or a Unix time.
  std::uint64_t cas_unique = 0;  // Of cas only.
};
/// Each parse function requires a request with one of the commands that its result type names.
/// Check `error` before using the other fields.
StorageArgs parse_storage_args(const Request& request) noexcept;
/// Whether a storage line has words beyond its arguments and one `noreply`. Servers differ over
/// such lines.
bool has_surplus_words(const Request& request) noexcept;

/// The argument of incr and decr.
struct ArithArgs {
  ArgsError error = ArgsError::None;
  std::uint64_t delta = 0;
};
ArithArgs parse_arith_args(const Request& request) noexcept;

/// The argument of touch, gat and gats.
struct TouchArgs {
  ArgsError error = ArgsError::None;
  std::int32_t exptime = 0;
};
TouchArgs parse_touch_args(const Request& request) noexcept;

}  // namespace kvferry::memcache

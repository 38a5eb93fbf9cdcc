// Maps the outcome of a store operation to its reply line in memcached's text protocol.
//
// Threads: These are constants and pure functions.
#pragma once

#include <string_view>

#include "core/protocol/memcache/reply_lines.h"
#include "store/cache/operations.h"

namespace kvferry::local {

inline constexpr memcache::ReplyLine kNoMemoryStoring{
    "SERVER_ERROR out of memory storing object\r\n", memcache::ReplyCode::ServerError};
inline constexpr memcache::ReplyLine kNoMemory{"SERVER_ERROR out of memory\r\n",
                                               memcache::ReplyCode::ServerError};
inline constexpr memcache::ReplyLine kTooLarge{"SERVER_ERROR object too large for cache\r\n",
                                               memcache::ReplyCode::ServerError};
inline constexpr memcache::ReplyLine kNonNumeric{
    "CLIENT_ERROR cannot increment or decrement non-numeric value\r\n",
    memcache::ReplyCode::ClientError};

/// Returns the reply to set, add, cas and the other classic storage commands.
inline memcache::ReplyLine line_of(store::StoreStatus status) noexcept {
  switch (status) {
    case store::StoreStatus::Stored:
      return memcache::kStored;
    case store::StoreStatus::NotStored:
      return memcache::kNotStored;
    case store::StoreStatus::Exists:
      return memcache::kCasMismatch;
    case store::StoreStatus::NotFound:
      return memcache::kNotFound;
    case store::StoreStatus::TooLarge:
      return kTooLarge;
    case store::StoreStatus::NoMemory:
      break;
  }
  return kNoMemoryStoring;
}

/// Returns the reply to an incr or decr that has failed.
inline memcache::ReplyLine line_of(store::ArithStatus status) noexcept {
  switch (status) {
    case store::ArithStatus::NotFound:
      return memcache::kNotFound;
    case store::ArithStatus::NonNumeric:
      return kNonNumeric;
    default:
      return kNoMemory;
  }
}

inline memcache::ReplyLine line_of(store::TouchStatus status) noexcept {
  switch (status) {
    case store::TouchStatus::Done:
      return memcache::kTouched;
    case store::TouchStatus::NotFound:
      return memcache::kNotFound;
    case store::TouchStatus::NoMemory:
      break;
  }
  return kNoMemory;
}

}  // namespace kvferry::local

// The fixed reply lines with which memcached reports the outcome of a write.
#pragma once

#include <string_view>

#include "core/protocol/memcache/reply.h"

namespace kvferry::memcache {

struct ReplyLine {
  std::string_view text;  // Includes the line end.
  ReplyCode code;

  /// Returns the text without its line end, for a meta reply whose flags follow.
  constexpr std::string_view word() const noexcept { return text.substr(0, text.size() - 2); }
};

inline constexpr ReplyLine kStored{"STORED\r\n", ReplyCode::Stored};
inline constexpr ReplyLine kNotStored{"NOT_STORED\r\n", ReplyCode::NotStored};
inline constexpr ReplyLine kNotFound{"NOT_FOUND\r\n", ReplyCode::NotFound};
inline constexpr ReplyLine kDeleted{"DELETED\r\n", ReplyCode::Deleted};
inline constexpr ReplyLine kTouched{"TOUCHED\r\n", ReplyCode::Touched};
/// The item has changed since the client read its CAS unique.
inline constexpr ReplyLine kCasMismatch{"EXISTS\r\n", ReplyCode::Exists};

inline constexpr ReplyLine kMetaDone{"HD\r\n", ReplyCode::MetaHd};
inline constexpr ReplyLine kMetaNotStored{"NS\r\n", ReplyCode::MetaNs};
inline constexpr ReplyLine kMetaNotFound{"NF\r\n", ReplyCode::MetaNf};
inline constexpr ReplyLine kMetaCasMismatch{"EX\r\n", ReplyCode::MetaEx};

}  // namespace kvferry::memcache

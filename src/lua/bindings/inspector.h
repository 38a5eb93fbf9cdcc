// An inspector step reads one property of a request or reply. It is prepared once, and runs for
// each request.
//
// Source:    docs/reference/routelib.md, "Inspectors".
// Lifetime:  the texts in results point into the inspected request or reply.
// Threads:   pure functions.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/request/route_reply.h"
#include "core/request/route_request.h"

namespace kvferry::lua {

enum class InspectKind : std::uint8_t {
  // These read requests.
  KeyPiece,     // Text: a piece of the key between separators, or nothing.
  KeyBegins,    // Boolean: the key begins with a text and is longer.
  KeyIs,        // Boolean.
  CommandIs,    // Boolean.
  WordIs,       // Boolean: a token is a text.
  WordBegins,   // Boolean: a token begins with a text.
  WordInteger,  // Boolean: the token exists; and its number, or nothing.
  HasWord,      // Boolean: some argument equals a text, ignoring case.
  // These read requests and replies.
  HasFlag,      // Boolean.
  FlagToken,    // Boolean, and the flag's text, which may be empty, or nothing.
  FlagInteger,  // Boolean, and the number, or nothing.
  FlagIs,       // Boolean, and whether the flag's text is the given one, or nothing.
  // These read Redis replies, and match no other reply.
  ReplyType,     // Integer: a RedisType.
  ReplyInteger,  // The reply's number, or nothing.
  ReplyError,    // Boolean: it is an error with a given first word.
};
inline bool reads_request(InspectKind kind) noexcept {
  return kind <= InspectKind::FlagIs;
}
inline bool reads_reply(InspectKind kind) noexcept {
  return kind >= InspectKind::HasFlag;
}
inline bool reads_flag(InspectKind kind) noexcept {
  return reads_request(kind) && reads_reply(kind);
}
/// Returns how many values a step of `kind` yields, which is at most two.
std::size_t result_count(InspectKind kind) noexcept;

struct InspectStep {
  InspectKind kind{};
  char letter = 0;            // The meta flag.
  char separator = '/';       // For KeyPiece.
  std::int64_t position = 1;  // The piece of the key or the token, from 1.
  bool has_map = false;       // For KeyPiece: the caller looks the piece up in a table.
  std::string text{};         // The text to compare with.
};

struct InspectValue {
  enum class Kind : std::uint8_t { Nothing, Boolean, Text, Integer };
  Kind kind = Kind::Nothing;
  bool is_true = false;
  std::int64_t integer = 0;
  std::string_view text{};
};

/// Only the first result_count() values are valid.
using InspectValues = std::array<InspectValue, 2>;

/// Runs `step` on a request. A step for replies finds nothing, and so does one for an absent flag.
InspectValues inspect(const InspectStep& step, const request::RouteRequest& request) noexcept;
/// Runs `step` on a reply.
InspectValues inspect(const InspectStep& step, const request::RouteReply& reply) noexcept;

}  // namespace kvferry::lua

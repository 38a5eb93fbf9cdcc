// Inspecting: reading one thing of a request or a reply, as a step that is prepared once and run
// for each request.
//
// Source:    docs/lua.md, "Inspectors".
// Lifetime:  texts of results are views of what was inspected.
// Threads:   pure functions.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "request/route_reply.h"
#include "request/route_request.h"

namespace kvferry::lua {

enum class InspectKind : std::uint8_t {
  // Of requests.
  KeyPiece,     // Text: a piece of the key between separators, or nothing.
  KeyBegins,    // Boolean: the key begins with a text and is longer.
  KeyIs,        // Boolean.
  CommandIs,    // Boolean.
  WordIs,       // Boolean: a token is a text.
  WordBegins,   // Boolean: it begins with it.
  WordInteger,  // Boolean: there is such a token; and the number that it is, or nothing.
  HasWord,      // Boolean: one of the tokens behind the command is a text, in any letter case.
  // Of both.
  HasFlag,      // Boolean.
  FlagToken,    // Boolean, and the flag's text, which may be empty, or nothing.
  FlagInteger,  // Boolean, and the number, or nothing.
  FlagIs,       // Boolean, and whether the flag's text is the given one, or nothing.
  // Of replies of Redis; others are none of them.
  ReplyType,     // Integer: a RedisType.
  ReplyInteger,  // The number that it is, or nothing.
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
std::size_t result_count(InspectKind kind) noexcept;

struct InspectStep {
  InspectKind kind{};
  char letter = 0;            // Of the flag.
  char separator = '/';       // Of KeyPiece.
  std::int64_t position = 1;  // Of KeyPiece the piece, of Word... the token, from 1.
  bool has_map = false;       // Of KeyPiece: the piece is a key of a table that the caller has.
  std::string text{};         // What is compared with.
};

struct InspectValue {
  enum class Kind : std::uint8_t { Nothing, Boolean, Text, Integer };
  Kind kind = Kind::Nothing;
  bool is_true = false;
  std::int64_t integer = 0;
  std::string_view text{};
};

/// The first result_count() values count.
using InspectValues = std::array<InspectValue, 2>;

/// Requests without flags have none, and steps for replies find nothing.
InspectValues inspect(const InspectStep& step, const request::RouteRequest& request) noexcept;
/// The same for replies.
InspectValues inspect(const InspectStep& step, const request::RouteReply& reply) noexcept;

}  // namespace kvferry::lua

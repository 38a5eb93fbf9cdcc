// ReplyValue: a whole RESP2 reply as a tree, for the answers from which layouts are made.
//
// Source:  redis.io, "Redis serialization protocol specification".
// Threads: a value and pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/result.h"

namespace kvferry::topology {

inline constexpr std::size_t kReplyDepthMax = 8;
/// CLUSTER SLOTS stays below this when each slot is a range of its own with several replicas.
inline constexpr std::size_t kReplyValuesMax = std::size_t{1} << 20;
/// A message quotes at most this much of a server's text.
inline constexpr std::size_t kQuotedBytesMax = 120;

struct ReplyValue {
  enum class Kind : std::uint8_t { Null, Text, Integer, Error, Array };

  Kind kind = Kind::Null;
  std::string text;  // The digits of an integer, and an error without its '-'.
  std::vector<ReplyValue> items;

  bool is_text() const { return kind == Kind::Text; }
  bool is_error() const { return kind == Kind::Error; }
  bool is_array() const { return kind == Kind::Array; }
  /// Returns the value of an integer, or of a text of digits, unless it is negative.
  std::optional<std::uint64_t> number() const;
  /// As number(), for 1 to 65535.
  std::optional<std::uint16_t> port() const;
  /// Both return a null value if there is no such element. field() reads an array of alternating
  /// names and values.
  /// An element is valid as long as this value is unchanged.
  const ReplyValue& item(std::size_t index) const;
  const ReplyValue& field(std::string_view name) const;
};

/// `bytes` must be exactly one reply.
base::Result<ReplyValue> parse_reply(std::string_view bytes);

/// Quotes a server's text for a message, shortened and without unprintable bytes.
std::string excerpt(std::string_view text);
/// Returns the error for an answer that cannot be used.
base::Error bad_answer(std::string reason);

}  // namespace kvferry::topology

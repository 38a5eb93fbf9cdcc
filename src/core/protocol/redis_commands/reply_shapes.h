// ReplyShape describes how a command's RESP3 reply differs from its RESP2 reply: which arrays
// become maps or sets, and which strings become doubles. ReplyLifter applies it when a RESP3 client
// uses a server that speaks only RESP2.
//
// Nulls need no shape, because they are converted at any depth. An element that does not fit its
// shape stays unchanged, such as an integer where the shape expects an array.
//
// Source:    The replies of redis-server 7.0 in both versions, and of 8.8 for what it has added.
// Lifetime:  Shapes are constants, which any thread may read.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "core/protocol/redis_commands/command.h"

namespace kvferry::redis {

struct ReplyShape {
  enum class Form : std::uint8_t {
    Plain,
    Number,   // A string becomes a double.
    Text,     // A string becomes a verbatim string.
    Set,      // An array becomes a set.
    Map,      // An array of names and values becomes a map.
    Pairs,    // An array of names and values becomes an array of pairs.
    PairMap,  // An array of pairs becomes a map.
  };
  /// Gives the value of the field `name` its own shape.
  struct Field {
    std::string_view name;
    const ReplyShape* shape;
  };

  Form form = Form::Plain;
  const ReplyShape* inner = nullptr;   // Shape of the elements or values; null means Plain.
  const ReplyShape* last = nullptr;    // Overrides `inner` for a Plain array's last element.
  std::span<const Field> fields = {};  // Of a Map.
};

/// Assigns a shape to those requests of a command that meet a condition.
struct ShapeRule {
  enum class When : std::uint8_t {
    Always,
    Count,     // There are more than `at` arguments.
    Word,      // One of the arguments from `at` on is `word`.
    WordLast,  // As Word, but `at` is increased by the key count in argument 1.
  };

  CommandId command;
  const ReplyShape* shape;
  When when = When::Always;
  std::uint8_t at = 0;
  std::string_view word = {};
};

/// Returns all rules, sorted by command. The first matching rule of a command applies.
std::span<const ShapeRule> shape_rules() noexcept;

/// Returns the shape of the reply to a request. All its arguments must be in `args`.
const ReplyShape& shape_of(const Command& command, std::span<const std::string_view> args) noexcept;

}  // namespace kvferry::redis

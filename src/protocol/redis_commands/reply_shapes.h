// ReplyShape: what the reply to a command looks like in version 3 of the protocol, told from that
// of version 2: which arrays become maps or sets, which strings become numbers. ReplyLifter applies
// it, for servers that know version 2 only and clients that speak version 3.
//
// Nulls need no shape: every one becomes that of version 3, at any depth. What a shape does not fit
// stays as it is: a shape that is for arrays leaves an integer alone.
// Source:    the replies of redis-server 7.0 in both versions.
// Lifetime:  shapes are constants of the program.
// Threads:   any.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "protocol/redis_commands/command.h"

namespace kvferry::redis {

struct ReplyShape {
  enum class Form : std::uint8_t {
    Plain,
    Number,   // A string becomes a number with a point.
    Text,     // A string becomes a text for people.
    Set,      // An array becomes a set.
    Map,      // An array of names and values becomes a map.
    Pairs,    // An array of names and values becomes one of arrays of two.
    PairMap,  // An array of arrays of two becomes a map.
  };
  /// The value behind this name has a shape of its own.
  struct Field {
    std::string_view name;
    const ReplyShape* shape;
  };

  Form form = Form::Plain;
  const ReplyShape* inner = nullptr;   // Of elements, of values where there are names; null: Plain.
  const ReplyShape* last = nullptr;    // Of the last element of a Plain array; null: as the others.
  std::span<const Field> fields = {};  // Of a Map.
};

/// A row of the table.
struct ShapeRule {
  enum class When : std::uint8_t {
    Always,
    Count,     // There are more than `at` arguments.
    Word,      // One of the arguments from `at` on is `word`.
    WordLast,  // As Word, behind the keys, whose number is argument 1.
  };

  CommandId command;
  const ReplyShape* shape;
  When when = When::Always;
  std::uint8_t at = 0;
  std::string_view word = {};
};

/// The whole table. Of several rows for a command the first that fits counts.
std::span<const ShapeRule> shape_rules() noexcept;

/// The shape of the reply to a request whose arguments are all there.
const ReplyShape& shape_of(const Command& command, std::span<const std::string_view> args) noexcept;

}  // namespace kvferry::redis

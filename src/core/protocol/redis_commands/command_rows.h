// CommandRows is the constant data that generate_table.cc writes. Use it through command_table.h.
#pragma once

#include <cstdint>
#include <span>

#include "core/protocol/redis_commands/command.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/packed_word.h"

namespace kvferry::redis {

/// Marks an empty element of CommandRows::slots.
inline constexpr CommandId kNoCommandId = 0xffff;

struct CommandRows {
  std::span<const Command> commands;  // Indexed by CommandId, as are the next two.
  std::span<const CommandFacts> facts;
  std::span<const PackedWord> words;  // The last word of each name.
  /// A hash table of the top-level commands, with 2^slot_bits slots, slot_of() as its hash
  /// function, and linear probing.
  std::span<const CommandId> slots;
  unsigned slot_bits;
  std::uint64_t multiplier;
};

extern const CommandRows kCommandRows;

}  // namespace kvferry::redis

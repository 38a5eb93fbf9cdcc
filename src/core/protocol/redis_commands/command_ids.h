// Id names the CommandId of each built-in command, such as Id::Get, Id::EvalRo and Id::ClientList.
//
// Use an id for what is special about one command. Use a Trait for a class of commands.
//
// Source:    commands.csv, from which CMake writes the enumerators when it configures the build.
#pragma once

#include "core/protocol/redis_commands/command.h"

namespace kvferry::redis {

/// The enumeration is unscoped, because ids also index arrays.
struct Id {
  enum : CommandId {
#include <redis_command_ids.inc>
    /// All commands that are not built in share this id, including configured and learned ones.
    Unknown,
  };
};

}  // namespace kvferry::redis

// Classifies a request of a tracking client by what it does with its keys.
//
// Threads: a pure function.
#pragma once

#include <cstdint>

#include "core/protocol/redis_commands/request.h"

namespace kvferry::front {

enum class KeyUse : std::uint8_t {
  None,
  Read,          // The client may cache the reply. Scripts and unknown commands count as reads.
  BlockingRead,  // The same, but the reply may describe a much later state.
  Write,         // The keys may change.
  CertainWrite,  // All keys change unless the reply is an error.
  Flush,         // All keys of a database or of the servers may change.
};

KeyUse key_use_of(const redis::Request& request);

}  // namespace kvferry::front

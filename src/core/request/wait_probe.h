// Client libraries send `WAIT 0 0` and `WAITAOF 0 0 0` to learn whether a server has those
// commands. A target that cannot count copies still answers these forms, because they wait for
// nothing.
//
// Threads: One worker.
#pragma once

#include "core/call/call.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/request.h"

namespace kvferry::request {

/// Answers `call` with counts of 0 and returns true, if `request` asks for no copy. It must be a
/// WAIT or a WAITAOF.
inline bool answer_wait_probe(call::Call& call, const redis::Request& request) {
  for (const std::string_view word : request.args.subspan(1)) {
    if (word != "0") {
      return false;
    }
  }
  if (request.command.id == redis::Id::Wait) {
    call::answer(call, ":0\r\n", memcache::ReplyCode::Number);
  } else {
    call::answer(call, "*2\r\n:0\r\n:0\r\n", memcache::ReplyCode::Value);
  }
  return true;
}

}  // namespace kvferry::request

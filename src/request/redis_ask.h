// RedisAsk: what a Redis client asks of a route: one command, or a transaction.
//
// To routes a transaction is one command, EXEC: it writes, and its key is the first one in it.
//
// Lifetime:  what it points to is valid while it is being sent, like a redis::Request.
// Threads:   values; one worker.
#pragma once

#include <cstdint>
#include <string_view>

#include "call/target.h"
#include "protocol/redis_commands/command.h"
#include "protocol/redis_commands/effect.h"
#include "protocol/redis_commands/request.h"

namespace kvferry::request {

/// EXEC, as the command table has it; and PUBLISH.
const redis::Command& exec_command() noexcept;
const redis::Command& publish_command() noexcept;

/// Whether a command may change what is stored. What the table does not have is taken for one that
/// does, and so is a transaction.
inline bool may_write(const redis::Command& command) noexcept {
  return !redis::is_always_read(command);
}

/// Who asks, and what the reply has to be in.
struct RedisSession {
  resp::Version version = resp::Version::Two;
  std::uint32_t database = 0;
  std::uint64_t client_id = 0;  // Of CLIENT ID; 0: not known.
};

struct RedisAsk {
  const redis::Request* request = nullptr;
  const redis::Block* block = nullptr;  // One of the two.

  explicit RedisAsk(const redis::Request& asked) : request(&asked) {}
  explicit RedisAsk(const redis::Block& asked) : block(&asked) {}

  bool is_block() const noexcept { return block != nullptr; }
  const redis::Command& command() const noexcept {
    return request != nullptr ? request->command : exec_command();
  }
  std::string_view bytes() const noexcept {
    return request != nullptr ? request->bytes : block->bytes;
  }
  resp::Version version() const noexcept {
    return request != nullptr ? request->version : block->version;
  }
  std::uint32_t database() const noexcept {
    return request != nullptr ? request->database : block->database;
  }
  RedisSession session() const noexcept {
    return request != nullptr
               ? RedisSession{request->version, request->database, request->client_id}
               : RedisSession{block->version, block->database, block->client_id};
  }
  void send(call::Call& call, call::Target& target) const {
    if (request != nullptr) [[likely]] {
      target.send(call, *request);
    } else {
      target.execute(call, *block);
    }
  }
};

}  // namespace kvferry::request

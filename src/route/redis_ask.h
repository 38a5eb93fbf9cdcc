// RedisAsk: what a client of Redis asks of a route: one command, or a transaction. RedisDoor: the
// Target that a route is to its callers.
//
// To routes a transaction is one command, EXEC: it writes, and its key is the first one in it.
//
// Lifetime:  what it points to is valid while it is being sent, like a redis::Request.
// Threads:   values; one worker.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/delegate.h"
#include "call/target.h"
#include "protocol/redis_commands/command.h"
#include "protocol/redis_commands/request.h"

namespace kvferry::route {

/// EXEC, as the command table has it; and PUBLISH.
const redis::Command& exec_command() noexcept;
const redis::Command& publish_command() noexcept;

/// Whether a command may change what is stored. What the table does not have is taken for one that
/// does, and so is a transaction.
inline bool may_write(const redis::Command& command) noexcept {
  return (command.flags & redis::kReadonly) == 0;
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

/// Hands what comes to a Target to functions of the object that it belongs to.
class RedisDoor final : public call::Target {
 public:
  using call::Target::send;
  using Serve = base::Delegate<void(call::Call&, const RedisAsk&)>;
  using Join = base::Delegate<std::string_view(const redis::Request&, call::BlockPlace&)>;
  /// Where a command with a key, or without one, leads from here; null: nowhere.
  using Next = base::Delegate<call::Target*(const redis::Command&, std::string_view)>;

  /// `join` is that of call::Target; none: everything may be part of a transaction. `next`:
  /// where explain() and hub() look; none: requests end here.
  explicit RedisDoor(Serve serve, Join join = {}, Next next = {})
      : serve_(serve), join_(join), next_(next) {}
  RedisDoor(const RedisDoor&) = delete;
  RedisDoor& operator=(const RedisDoor&) = delete;

  void send(call::Call& call, const redis::Request& request) override {
    serve_(call, RedisAsk(request));
  }
  void execute(call::Call& call, const redis::Block& block) override {
    serve_(call, RedisAsk(block));
  }
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override {
    return join_ ? join_(request, place) : std::string_view();
  }
  call::Explanation explain(const redis::Request& request) override;
  /// Where all keys lead, those of a transaction as if it were EXEC.
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request, call::PinUse use) override;
  /// That of where PUBLISH leads: a channel goes the way of a key of its name.
  call::SubscriptionHub* hub(std::string_view channel) override;

 private:
  Serve serve_;
  Join join_;
  Next next_;
};

}  // namespace kvferry::route

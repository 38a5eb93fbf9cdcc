// RoutingTarget is the base of targets that decide where a request goes, such as routes, script
// hooks and pool handles.
// A pin is a backend connection reserved for one client, and a hub serves Pub/Sub subscriptions.
//
// A subclass serves Redis commands and transactions in one function, serve(). If it also names the
// next target for a key, then explain(), pin() and hub() follow that choice down to a pool.
//
// Threads: It is used on one worker.
#pragma once

#include <string_view>

#include "core/call/target.h"
#include "core/request/redis_command_or_block.h"

namespace kvferry::route {

class RoutingTarget : public call::Target {
 public:
  RoutingTarget() = default;
  RoutingTarget(const RoutingTarget&) = delete;
  RoutingTarget& operator=(const RoutingTarget&) = delete;

  /// Serves a Redis command or transaction, under the contract of call::Target::send().
  /// It must answer `call` exactly once, now or later. `ask` is valid only until this returns.
  virtual void serve(call::Call& call, const request::RedisCommandOrBlock& ask) = 0;

  using call::Target::send;
  void send(call::Call& call, const redis::Request& request) override {
    serve(call, request::RedisCommandOrBlock(request));
  }
  void execute(call::Call& call, const redis::Block& block) override {
    serve(call, request::RedisCommandOrBlock(block));
  }
  /// Follows the first key of `request`.
  call::Explanation explain(const redis::Request& request) override;
  /// Requires all keys to have the same next target. The keys of a transaction are routed as EXEC.
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request, call::PinUse use) override;
  /// Follows PUBLISH, with the channel as its key.
  call::SubscriptionHub* hub(std::string_view channel) final;

 protected:
  /// Returns the target that `command` goes to first. `key` is empty for a command without keys.
  /// Null means that this target answers the command itself, or that only a script can decide.
  virtual call::Target* next_target(const redis::Command& /*command*/, std::string_view /*key*/) {
    return nullptr;
  }
};

}  // namespace kvferry::route

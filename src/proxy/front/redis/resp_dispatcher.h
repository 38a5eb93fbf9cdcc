// RespDispatcher decides whether a request of a Redis client is refused, answered here or sent on.
//
//   request --> RespPermissions --+--> the target            GET, SET, ...
//                                 +--> RespScripts           EVAL, if it needs a check
//                                 +--> RespTransaction       MULTI to EXEC, WATCH
//                                 +--> RespBlocking          BLPOP, XREAD BLOCK, ...
//                                 +--> run_state_command()   AUTH, HELLO, SELECT, SUBSCRIBE, ...
//                                 +--> a CommandHandler      CLIENT, ACL, INFO, ...
//
// Source:    redis.io, commands; error texts of redis-server 7.0.
// Lifetime:  The client outlives it.
// Threads:   It is used on one worker.
#pragma once

#include <memory>
#include <string_view>

#include "core/protocol/redis_commands/command_table.h"
#include "proxy/front/redis/resp_permissions.h"
#include "proxy/front/redis/resp_scripts.h"

namespace kvferry::front {

class RespDispatcher {
 public:
  using Args = RespConnection::Args;

  explicit RespDispatcher(RespParts& client) : client_(client), permissions_(client) {}

  /// Handles a complete request. `bytes` is its encoding, and is empty for an inline command.
  void dispatch(Args args, std::string_view bytes);
  /// Returns false if the client's subscriptions rule out `command`.
  bool is_served_now(const redis::Command& command) const;
  /// See RespConnection::make_call_for().
  call::Call& make_call_for(const redis::Request& request);
  /// Returns how long a call has taken that was answered in the event-loop iteration of its start.
  base::Nanos take_time_within_iteration();

  RespPermissions& permissions() { return permissions_; }
  /// Returns null until the client has sent a script.
  RespScripts* find_scripts() const { return scripts_.get(); }

 private:
  void refuse_now(const redis::Resolution& found, Args args);
  void run(const redis::Command& command, Args args, std::string_view bytes);
  bool redirect(const redis::Command& command, Args args);
  void forward(const redis::Request& request);
  void send(const redis::Request& request);
  void send_hooked(const redis::Request& request);
  void run_in_transaction(const redis::Request& request);
  void answer_here(const redis::Command& command, Args args);
  void dispatch_as_kvferry(Args args);
  void multi(resp::ReplyWriter& reply);
  void exec(Args args, resp::ReplyWriter& reply);
  RespScripts& scripts();
  void start_timing();

  RespParts& client_;
  RespPermissions permissions_;
  std::unique_ptr<RespScripts> scripts_;
  base::SteadyTime timed_from_;  // See start_timing().
};

}  // namespace kvferry::front

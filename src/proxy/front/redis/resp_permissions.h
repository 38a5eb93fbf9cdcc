// RespPermissions checks the requests of a Redis client against the rules of its user and of the
// listener. It also chooses the target of a user with a pool of its own, and of a slow command.
//
// Lifetime: The client outlives it.
// Threads:  It is used on one worker.
#pragma once

#include <cstdint>
#include <memory>

#include "core/acl/denial.h"
#include "proxy/front/redis/resp_parts.h"

namespace kvferry::front {

class RespPermissions {
 public:
  using Args = RespConnection::Args;

  explicit RespPermissions(RespParts& client) : client_(client) {}

  /// Returns false if the request was refused or put off, or if the connection is closing.
  bool may_run(const redis::Command& command, Args args);
  /// Returns true if a long request, whose key has arrived, may be streamed. If the checks need
  /// more than that, the request is buffered and checked when it is complete.
  bool may_begin(const redis::Command& command, const resp::RequestRun& run);
  void on_multi() { rules_at_multi_ = client_.login.access().changes(); }
  /// Returns true if the whole transaction is still allowed. The rules may have changed since its
  /// commands were queued.
  bool may_exec();
  /// Reloads the user's rules. Returns false if the user was deleted or has lost access to a
  /// subscribed channel.
  bool may_stay();
  /// Only administrators may run commands that affect all data or other clients. A user without a
  /// role is an administrator on an admin listener, or when connected from this machine.
  bool may_administer() const;
  /// Returns true if a script would run on a Redis server with more rights than the client has.
  bool needs_script_check() const;
  /// Returns the listener's limits on commands, which may be empty.
  const CommandLimits& limits() const;

 private:
  bool is_reserved(const redis::Command& command, Args args) const;
  acl::Denial find_denial(const redis::Command& command, Args args, std::uint32_t arg_count);
  void deny(const redis::Command& command, Args args, const acl::Denial& denial);
  bool may_reach(const redis::Command& command);
  bool is_database_meant(const redis::Command& command);
  bool is_slow(const redis::Command& command, Args args) const;
  void take_slow_lane();

  RespParts& client_;
  std::unique_ptr<call::Target> slow_lane_;
  std::uint64_t rules_at_multi_ = 0;  // RespAccess::changes() at MULTI.
};

}  // namespace kvferry::front

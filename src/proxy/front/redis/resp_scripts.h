// RespScripts makes the scripts of a Redis client obey the rules of its user and of the listener.
// A store checks a script's commands itself, and a script for a Redis server gets a check
// prepended.
//
// Lifetime: Its RespDispatcher owns it from the client's first script on.
// Threads:  It is used on one worker.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "core/call/client_rules.h"
#include "proxy/front/redis/resp_permissions.h"

namespace kvferry::front {

class RespScripts {
 public:
  using Args = RespConnection::Args;

  RespScripts(RespParts& client, const RespPermissions& permissions)
      : client_(client), permissions_(permissions) {}

  /// Passes the script with the check of its calls to `send`, or refuses it, or puts it off.
  void run_checked(const redis::Command& command, Args args,
                   const std::function<void(const redis::Request&)>& send);
  /// The client has sent `command`, which runs a script.
  void note(const redis::Command& command);
  /// Returns true once the client has sent EVAL. It may then send only the digest, as ioredis does.
  bool has_sent_body() const { return has_sent_body_; }
  /// Lets the store that runs a script of `call` check its commands as RespPermissions would.
  void attach_rules(call::Call& call);
  /// The listener's options have changed.
  void check_again() { user_changes_.reset(); }

 private:
  void renew_rules();
  void renew_check_argument();
  const acl::CommandRules* open_commands() const;

  RespParts& client_;
  const RespPermissions& permissions_;
  call::ClientRules rules_;
  std::optional<std::uint64_t> user_changes_;  // RespAccess::changes(), for which the rest holds.
  std::string check_argument_;  // For acl::with_check(). It is empty until a script needs it.
  std::array<std::uint32_t, 2> check_databases_{};  // Those for which it was made.
  bool is_described_ = false;                       // `rules_` is set.
  bool has_sent_body_ = false;
};

}  // namespace kvferry::front

// ClientSessions: join(), execute() and pin() of call::Target for a ring with `convergence: on`.
//
// Lifetime: It outlives its calls and pins.
// Threads:  one worker.
#pragma once

#include <string_view>
#include <vector>

#include "ring/service/sessions/waiting_pin.h"

namespace kvferry::convergence {

class ClientSessions {
 public:
  explicit ClientSessions(const SessionContext& context) : context_(context) {}

  std::string_view join(const redis::Request& request, call::BlockPlace& place);
  void execute(call::Call& call, const redis::Block& block, const ring::LevelOverride& wanted);
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request, call::PinUse use,
                        const ring::LevelOverride& wanted);
  /// See BlockedCommands::interrupt().
  void drain() { blocked_.interrupt(); }

 private:
  SessionContext context_;
  BlockedCommands blocked_;
  // Scratch space.
  redis::KeyPlaces places_;
  std::vector<std::string_view> keys_;
};

}  // namespace kvferry::convergence

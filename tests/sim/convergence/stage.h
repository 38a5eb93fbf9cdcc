// Stage: the setting of a scripted scenario. It is a serving ring of three racks with one key, in
// which only anti-entropy repairs.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "tests/sim/convergence/simulation.h"

namespace kvferry::convergence::sim {

inline bool is_request(const Transmission& message, MessageType type) {
  return message.type == type && !message.is_reply;
}

Settings settings_without_logs();

struct Stage {
  /// Returns just after an exchange of statuses. The key has a value, and no ballot is held.
  explicit Stage(std::uint64_t seed, Safeguard removed = Safeguard::None,
                 const Settings& settings = settings_without_logs(), bool are_caches = false);

  /// Sends a request, and returns as soon as it is answered.
  void complete(Machine& machine, Command::Kind kind, Expiry expiry = Command::kKeepExpiry,
                ring::Consistency level = ring::Consistency::DcQuorum);
  /// Removes the hook, lets the ring settle, and returns the first violation of an invariant.
  std::string finish();

  const std::string key{kVolatileMark};
  Statistics statistics;
  Run run;
  Simulation simulation;
  std::function<void(Transmission&)> hook;  // Sees every message, unless it is empty.
  Machine* leader = nullptr;
  Machine* second = nullptr;
  Machine* third = nullptr;
};

}  // namespace kvferry::convergence::sim

// Traps: faults that a message sets off, so that they strike between two steps of the protocol.
#pragma once

#include <optional>

#include "tests/sim/convergence/cluster.h"
#include "tests/sim/convergence/faults.h"

namespace kvferry::convergence::sim {

struct Trap {
  Fault fault = Fault::Freeze;
  base::Millis fault_duration_max{10};
  MessageType type = MessageType::Put;
  std::size_t log_message = 0;  // With the type Log, the index in log::Message.
  bool is_reply = false;
  bool strikes_sender = true;
  /// Unless this is 0, the message and its siblings are held back for up to so long, or lost.
  base::Millis hold_max{0};
};

Trap random_trap(Run& run, Fault fault, bool has_logs);

class Traps {
 public:
  Traps(Run& run, Cluster& cluster, Faults& faults);

  /// Replaces the previous trap. Every effect is over at `end`.
  void arm(const Trap& trap, base::SteadyTime end);

 private:
  void on_message(Transmission& message);

  Run& run_;
  Cluster& cluster_;
  Faults& faults_;
  Trap trap_;
  base::SteadyTime end_;
  std::optional<base::SteadyTime> sprung_at_;
};

}  // namespace kvferry::convergence::sim

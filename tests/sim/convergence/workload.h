// Workload: the requests of a random run.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/convergence/simulation.h"

namespace kvferry::convergence::sim {

std::vector<std::string> random_keys(Run& run);

class Workload {
 public:
  Workload(Run& run, Simulation& simulation) noexcept
      : run_(run), cluster_(simulation.cluster()), clients_(simulation.clients()) {}

  /// Chooses the kinds of request, their levels, and the tags that receive only serial requests.
  void choose_mixture();
  /// Restricts the mixture to these kinds and to one key.
  void focus(std::vector<Command::Kind> kinds);
  /// Sends a request or a batch through any node.
  void send();

 private:
  Command random_command();
  Expiry random_expiry(const std::string& key);
  void send(std::vector<Command> commands);
  void plan_renewal(const Command& command);

  Run& run_;
  Cluster& cluster_;
  Clients& clients_;
  std::vector<Command::Kind> kinds_;
  std::vector<Command::Kind> conditional_kinds_;
  std::vector<ring::Consistency> levels_;
  std::set<std::string_view> serial_tags_;
  std::set<std::string_view> conditional_tags_;  // They receive `conditional_kinds_` too.
  std::size_t key_count_ = 0;                    // Requests use only so many of the keys.
  double flush_chance_ = 0;
  double batch_chance_ = 0;
};

}  // namespace kvferry::convergence::sim

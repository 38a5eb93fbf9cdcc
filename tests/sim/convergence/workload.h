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
      : run_(run),
        simulation_(simulation),
        cluster_(simulation.cluster()),
        clients_(simulation.clients()) {}

  /// Chooses the kinds of request, their levels, and the tags that receive only serial requests.
  void choose_mixture();
  /// Restricts the mixture to these kinds and to one key.
  void focus(std::vector<Command::Kind> kinds);
  /// Adds flushes to the mixture.
  void add_flushes() { flush_chance_ = 0.1; }
  /// Sends a request or a batch through any node.
  void send();

  /// Adds transactions, WATCH and blocking commands to the mixture.
  void begin_compound() { compound_chance_ = run_.one_of({0.4, 0.7, 0.9}); }
  /// Requires that no request stays blocked beside an element, and then ends the waits. All faults
  /// must have ended.
  void end_compound();
  /// Requires that a watched transaction succeeds. The ring must have settled.
  void probe_watch();

 private:
  Command random_command();
  Expiry random_expiry(const std::string& key);
  void send(std::vector<Command> commands);
  void plan_renewal(const Command& command);

  std::vector<Command> random_parts(const std::string& key);
  void send_compound();
  void plan_transaction(Machine& machine, const Clients::Request* watch);
  bool is_starved(const Clients::Request& waiter) const;
  void await_waiters();

  Run& run_;
  Simulation& simulation_;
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
  double compound_chance_ = 0;
  std::vector<const Clients::Request*> waiters_;
};

}  // namespace kvferry::convergence::sim

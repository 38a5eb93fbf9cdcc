// Clients: sends commands to the nodes, and records the history that they see.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/history/checker.h"
#include "tests/sim/log/node.h"

namespace kvferry::convergence::log::sim {

class Clients {
 public:
  struct Request {
    history::Operation operation{};
    std::optional<Outcome::Kind> outcome{};

    bool is_done() const noexcept { return outcome == Outcome::Kind::Done; }
  };

  explicit Clients(Cluster& cluster) noexcept : cluster_(cluster) {}

  /// The commands are one transaction. The request lives as long as this object.
  const Request& send(Seat node, std::vector<Command> commands, Datacenters datacenters = 0,
                      std::function<void()> then = {});
  /// Starts a client that sends one random request after the other, until stop().
  void start_client(Seat node, base::Micros pause_max);
  void stop() noexcept { is_stopped_ = true; }

  const std::deque<Request>& requests() const noexcept { return requests_; }
  /// Waits for all requests, reads every key, and then calls check_history().
  void check();
  /// Fails the run if the history so far has an anomaly.
  void check_history();

 private:
  Command random_command();
  std::string key(char kind, std::size_t number) const;

  Cluster& cluster_;
  std::deque<Request> requests_;
  std::set<std::vector<std::string>> final_reads_;
  std::int64_t moment_ = 0;
  std::size_t open_ = 0;
  std::size_t last_value_ = 0;
  /// The random requests move on to new keys, which keeps the check of the history quick.
  std::size_t generation_ = 0;
  std::size_t generation_weight_ = 0;
  bool is_stopped_ = false;
};

}  // namespace kvferry::convergence::log::sim

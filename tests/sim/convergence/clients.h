// Clients: sends requests to the engines and enters them into the history.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/convergence/cluster.h"
#include "tests/sim/convergence/history.h"

namespace kvferry::convergence::sim {

class Clients {
 public:
  struct Request {
    const Machine* machine = nullptr;
    const Process* process = nullptr;
    Operation::Kind kind = Operation::Kind::Read;
    ring::Consistency level = ring::Consistency::DcOne;
    Command command{};
    Scope scope = 0;
    bool is_durable = false;  // An acknowledgement promises that the write is not lost.
    History::Moment began = 0;
    std::optional<OperationResult::Outcome> outcome{};
    bool is_rejected = false;  // The reply is an error of the store.

    bool has_succeeded() const { return outcome == OperationResult::Outcome::Done && !is_rejected; }
  };

  Clients(Run& run, Cluster& cluster, History& history, std::vector<std::string> keys);

  const std::vector<std::string>& keys() const noexcept { return keys_; }
  /// Returns null if the node takes no versioned requests now. The command gets a new element.
  const Request* send(Machine& machine, Command command, ring::Consistency level);
  const Request* flush(Machine& machine);
  /// Returns a request whose node still runs and has not answered it, or null.
  const Request* find_unanswered() const;

 private:
  Request* begin(Machine& machine, Operation::Kind kind, ring::Consistency level, Command command);
  void choose_scope(Request& request);
  void record(const Request& request);
  void finish(Request& request, const OperationResult& result);
  void check_single_execution(const Request& update, const std::string& key, const Elements& reply);

  Run& run_;
  Cluster& cluster_;
  History& history_;
  std::vector<std::string> keys_;
  std::deque<Request> requests_;
  /// For each key and element in the reply to an update, the element before it, or 0.
  std::map<std::pair<std::string, Element>, Element> predecessors_;
};

}  // namespace kvferry::convergence::sim

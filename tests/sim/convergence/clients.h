// Clients: sends requests to the engines and enters them into the history.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/convergence/cluster.h"
#include "tests/sim/convergence/history.h"
#include "tests/sim/convergence/serial_history.h"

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
    bool is_serial = true;  // Strict serializability was promised when it began and when it ended.
    bool is_durable = false;  // An acknowledgement promises that the write is not lost.
    History::Moment began = 0;
    History::Moment ended = History::kNever;
    std::size_t pipeline = 0;  // As in History::Change.
    std::string reply{};
    std::optional<Outcome> outcome{};
    bool is_rejected = false;  // The reply is an error of the store, or a watched key has changed.
    // Of a transaction.
    std::vector<Command> parts{};
    const Request* watch = nullptr;
    std::shared_ptr<RequestBatch::Waiter> waiter{};  // Of a blocking request.

    /// Whether its node still runs, and has not answered it.
    bool is_open() const { return !outcome && machine->process == process; }
    bool has_succeeded() const { return outcome == Outcome::Done && !is_rejected; }
  };

  Clients(Run& run, Cluster& cluster, History& history, std::vector<std::string> keys);

  const std::vector<std::string>& keys() const noexcept { return keys_; }
  /// Returns null if the node takes no versioned requests now. The command gets a new element.
  const Request* send(Machine& machine, Command command, ring::Consistency level);
  /// Sends the commands that a log serves as one batch, like a worker, and the others one by one.
  std::vector<const Request*> send_batch(Machine& machine, std::vector<Command> commands,
                                         ring::Consistency level);
  /// In a run with several databases, it mostly flushes just one.
  const Request* flush(Machine& machine);
  const Request* watch(Machine& machine, std::vector<std::string> keys, ring::Consistency level);
  /// The parts have one tag. Some declare only their first key, as a script may.
  const Request* transact(Machine& machine, std::vector<Command> parts, ring::Consistency level,
                          const Request* watch = nullptr);
  /// Sends a Pop or a Peek with sorted keys, which waits for an element or for end_wait().
  const Request* block(Machine& machine, Command command, ring::Consistency level);
  static void end_wait(const Request& request);
  /// Ends the wait as a client does that closes its connection.
  static void abandon(const Request& request);
  /// Returns an open request, or null.
  const Request* find_unanswered() const;
  /// Whether strict serializability is promised for such a request now.
  bool is_serial(const Machine& machine, const Command& command, ring::Consistency level);
  /// Checks the requests since the last call, for each tag whose requests were all serial, and that
  /// they lead to the present values of the replicas if `are_replicas_equal`.
  void check_serial_order(bool are_replicas_equal);
  /// Checks that no flush, even one that has failed, has erased a write that began after its end.
  /// The replicas must agree.
  void check_flushes();

 private:
  static Operation::Kind classify(const Command& command);
  static bool takes_requests(const Machine& machine);
  Request& begin(Machine& machine, Operation::Kind kind, ring::Consistency level, Command command);
  void submit(const std::vector<Request*>& requests);
  void finish_batch(const std::vector<Request*>& requests, const BatchResult& result);
  std::vector<SerialRequest> serial_requests(std::string_view tag);
  void review_order(Request& request);
  void choose_scope(Request& request);
  void record(const Request& request);
  void note_result(Request& request, const OperationResult& result);
  void finish(Request& request, const OperationResult& result);
  void check_single_execution(const Request& update, const std::string& key, const Elements& reply);

  void submit_compound(Request& request, LogRequest::Kind kind, std::string_view command);
  void finish_compound(Request& request, const OperationResult& result);
  std::vector<Execution> join_executions(const std::vector<Command>& parts);
  void check_watch(const Request& transaction, std::span<const SerialRequest> requests);

  Run& run_;
  Cluster& cluster_;
  History& history_;
  std::vector<std::string> keys_;
  std::deque<Request> requests_;
  std::vector<Request*> flushes_;  // Since the last check_flushes().
  std::size_t checked_requests_ = 0;
  std::set<std::string, std::less<>> unordered_tags_;
  std::set<std::string> rearranged_keys_;  // Their elements may have changed places.
  /// For each key and element in the reply to an update, the element before it, or 0.
  std::map<std::pair<std::string, Element>, Element> predecessors_;
};

}  // namespace kvferry::convergence::sim

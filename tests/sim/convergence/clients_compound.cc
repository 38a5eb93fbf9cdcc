// How Clients sends transactions, WATCH and blocking commands, and what it checks about them.
#include <algorithm>
#include <iterator>
#include <ranges>
#include <utility>

#include "ring/engine/state/operation.h"
#include "ring/model/compound.h"
#include "tests/sim/convergence/clients.h"
#include "tests/sim/convergence/describe.h"

namespace kvferry::convergence::sim {
namespace {

bool changes_any(const Command& command, const Execution& execution,
                 const std::vector<std::string>& keys) {
  for (std::size_t i = 0; i < command.keys.size(); ++i) {
    if (execution.before[i] != execution.after[i] &&
        std::ranges::count(keys, command.keys[i]) != 0) {
      return true;
    }
  }
  return false;
}

}  // namespace

const Clients::Request* Clients::watch(Machine& machine, std::vector<std::string> keys,
                                       ring::Consistency level) {
  if (!takes_requests(machine)) {
    return nullptr;
  }
  Request& request = begin(machine, Operation::Kind::Read, level,
                           {.kind = Command::Kind::Watch, .keys = std::move(keys)});
  submit_compound(request, LogRequest::Kind::Watch, "watch");
  return &request;
}

const Clients::Request* Clients::transact(Machine& machine, std::vector<Command> parts,
                                          ring::Consistency level, const Request* watch) {
  if (!takes_requests(machine)) {
    return nullptr;
  }
  Command whole{.kind = Command::Kind::Transaction};
  std::string encoded;
  for (Command& part : parts) {
    part.element = history_.new_element();
    std::ranges::copy(part.keys, std::back_inserter(whole.keys));
    const std::string bytes = encode(part);
    LogRequest one{.kind = static_cast<LogRequest::Kind>(classify(part)),
                   .keys = {part.keys.begin(), part.keys.end()},
                   .command = bytes,
                   .is_joined = !encoded.empty()};
    if (!part.is_read() && one.keys.size() > 1 && run_.chance(0.5)) {
      run_.count("scripts with undeclared keys");
      one.keys.resize(1);
    }
    Encoder(encoded).put(one);
  }
  Request& request = begin(machine, Operation::Kind::Update, level, std::move(whole));
  request.parts = std::move(parts);
  request.watch = watch;
  const std::string watched = watch == nullptr ? "" : watch->reply;
  submit_compound(request, LogRequest::Kind::Transaction, encode(Transaction{watched, encoded}));
  return &request;
}

const Clients::Request* Clients::block(Machine& machine, Command command, ring::Consistency level) {
  if (!takes_requests(machine)) {
    return nullptr;
  }
  const Operation::Kind kind = classify(command);
  Request& request = begin(machine, kind, level, std::move(command));
  const std::string bytes = encode(request.command);
  const Attempt attempt{.ticket = request.command.element,
                        .queue = request.command.is_read() ? "" : "list",
                        .awaited_keys = static_cast<std::uint32_t>(request.command.keys.size()),
                        .command = bytes};
  request.waiter = std::make_shared<RequestBatch::Waiter>();
  request.waiter->has_left = [&request] { return request.waiter->is_abandoned.load(); };
  submit_compound(request, LogRequest::Kind::Attempt, encode(attempt));
  return &request;
}

void Clients::end_wait(const Request& request) {
  if (request.is_open() && request.machine->engine() != nullptr) {
    request.machine->engine()->end_wait(request.command.element);
  }
}

void Clients::abandon(const Request& request) {
  request.waiter->is_abandoned = true;
  end_wait(request);
}

void Clients::submit_compound(Request& request, LogRequest::Kind kind, std::string_view command) {
  record(request);
  std::set<std::string_view> keys(request.command.keys.begin(), request.command.keys.end());
  if (request.watch != nullptr) {
    keys.insert(request.watch->command.keys.begin(), request.watch->command.keys.end());
  }
  RequestBatch batch{.level = request.level};
  batch.waiter = request.waiter;
  add_request(batch, {kind, {keys.begin(), keys.end()}, command});
  request.machine->engine()->submit(std::move(batch), [this, &request](BatchResult&& result) {
    finish_compound(request, unpack_results(result).at(0));
  });
}

void Clients::finish_compound(Request& request, const OperationResult& result) {
  note_result(request, result);
  request.is_rejected = result.reply.ends_with(kErrorReply);
  std::string_view event = "watches done";
  if (!request.has_succeeded()) {
    event = result.outcome == Outcome::Unknown ? "compound requests unknown"
                                               : "compound requests not executed";
  } else if (request.command.is_blocking()) {
    event = result.reply == kMissReply ? "waits timed out" : "waits served";
    if (result.reply == kMissReply) {
      // A leader may know the reply without its store. The keys must have been absent all the same.
      const std::vector<Entry> absent(request.command.keys.size());
      cluster_.ledger().executions[request.command.element].push_back({.unix_ms = run_.unix_ms(),
                                                                       .before = absent,
                                                                       .after = absent,
                                                                       .reply = result.reply,
                                                                       .is_logged = true});
    }
  } else if (request.watch != nullptr) {
    request.is_rejected = result.reply.empty();
    event = request.is_rejected ? "watched transactions aborted" : "watched transactions done";
  } else if (!request.parts.empty()) {
    event = "transactions done";
  }
  run_.count(event);
  if (run_.is_traced()) {
    run_.trace("CLIENT request <" + describe(request.command) + "> ends: " + std::string(event));
  }
}

/// Parts that have not run directly one after the other are no execution of the transaction.
std::vector<Execution> Clients::join_executions(const std::vector<Command>& parts) {
  auto& executions = cluster_.ledger().executions;
  std::vector<Execution> joined;
  for (const Execution& first : executions[parts.front().element]) {
    Execution whole{.unix_ms = first.unix_ms, .number = first.number};
    std::uint64_t number = first.number;
    for (const Command& part : parts) {
      const std::vector<Execution>& all = executions[part.element];
      if (const auto next = std::ranges::find(all, number, &Execution::number); next != all.end()) {
        std::ranges::copy(next->before, std::back_inserter(whole.before));
        std::ranges::copy(next->after, std::back_inserter(whole.after));
        Encoder(whole.reply).put(next->reply);
        ++number;
      }
    }
    if (number == first.number + parts.size()) {
      joined.push_back(std::move(whole));
    }
  }
  return joined;
}

/// The writes that last are in the order in which the stores have executed them.
void Clients::check_watch(const Request& transaction, std::span<const SerialRequest> requests) {
  const auto own = std::ranges::find(requests, transaction.began, &SerialRequest::began);
  if (own == requests.end() || own->executions.empty()) {
    return;
  }
  const Request& watch = *transaction.watch;
  for (const SerialRequest& other : requests) {
    const auto intervenes = [&](const Execution* execution) {
      return execution->number < own->executions.front()->number &&
             changes_any(other.command, *execution, watch.command.keys);
    };
    if (other.began > watch.ended && other.ended != History::kNever &&
        std::ranges::all_of(other.executions, intervenes)) {
      run_.fail("<" + describe(transaction.command) + "> has run although <" +
                describe(other.command) + "> came after its <" + describe(watch.command) + ">");
    }
  }
}

}  // namespace kvferry::convergence::sim

#include "tests/sim/convergence/clients.h"

#include <array>
#include <utility>

#include "convergence/model/codec.h"
#include "tests/sim/convergence/describe.h"

namespace kvferry::convergence::sim {
namespace {

using ring::Consistency;

/// By Operation::Kind and OperationResult::Outcome.
constexpr std::array<std::array<std::string_view, 3>, 4> kOutcomeNames = {{
    {"reads done", "reads not executed", "reads unknown"},
    {"overwrites done", "overwrites not executed", "overwrites unknown"},
    {"updates done", "updates not executed", "updates unknown"},
    {"flushes done", "flushes not executed", "flushes unknown"},
}};

Operation::Kind classify(const Command& command) {
  switch (command.kind) {
    case Command::Kind::Get:
      return Operation::Kind::Read;
    case Command::Kind::Set:
    case Command::Kind::Delete:
      return Operation::Kind::Overwrite;
    case Command::Kind::Append:
    case Command::Kind::AppendRandom:
      break;
  }
  return Operation::Kind::Update;
}

std::string label_of(const Clients::Request& request) {
  return "request <" + describe(request.command) + "> at " + request.machine->node.name;
}

}  // namespace

Clients::Clients(Run& run, Cluster& cluster, History& history, std::vector<std::string> keys)
    : run_(run), cluster_(cluster), history_(history), keys_(std::move(keys)) {}

const Clients::Request* Clients::send(Machine& machine, Command command, Consistency level) {
  const Operation::Kind kind = classify(command);
  return begin(machine, kind, level, std::move(command));
}

const Clients::Request* Clients::flush(Machine& machine) {
  return begin(machine, Operation::Kind::Flush, Consistency::DcEachSafeQuorum,
               {.kind = Command::Kind::Delete, .keys = keys_});
}

Clients::Request* Clients::begin(Machine& machine, Operation::Kind kind, Consistency level,
                                 Command command) {
  Engine* const engine = machine.engine();
  if (engine == nullptr || machine.process->routing().phase < Phase::Switched) {
    return nullptr;
  }
  command.element = history_.new_element();
  Request& request = requests_.emplace_back(Request{.machine = &machine,
                                                    .process = machine.process,
                                                    .kind = kind,
                                                    .level = level,
                                                    .command = std::move(command),
                                                    .began = history_.tick()});
  choose_scope(request);
  record(request);
  Operation operation{.kind = kind, .level = level};
  if (kind != Operation::Kind::Flush) {
    operation.keys = request.command.keys;
    operation.command = encode(request.command);
    operation.runs_alone = kind == Operation::Kind::Update && run_.chance(0.1);
  }
  if (run_.is_traced()) {
    run_.trace("CLIENT " + label_of(request) + " begins, " + std::string(name_of(level)));
  }
  engine->execute(std::move(operation),
                  [this, &request](OperationResult&& result) { finish(request, result); });
  return &request;
}

void Clients::choose_scope(Request& request) {
  const std::size_t home = request.machine->address.datacenter;
  request.is_durable = request.level != Consistency::DcOne;
  if (request.level == Consistency::DcEachSafeQuorum) {
    request.scope = kEverywhere;
  } else if (request.level != Consistency::DcOne) {
    request.scope = 1U << home;
  }
  if (request.kind == Operation::Kind::Update) {
    const bool is_local =
        cluster_.layout().settings.options.ordering_datacenter == ring::kLocalOrdering;
    const std::size_t ordering = is_local ? home : 0;
    request.scope |= 1U << ordering;
    // At DC_ONE, half of the racks are enough, which is a majority only of an odd number.
    request.is_durable |=
        cluster_.changing_member == nullptr && cluster_.rack_count(ordering) % 2 == 1;
  }
}

void Clients::record(const Request& request) {
  if (request.kind == Operation::Kind::Read) {
    return;
  }
  const Command& command = request.command;
  History::Change change{
      .element = command.element, .scope = request.scope, .began = request.began};
  if (request.kind == Operation::Kind::Update) {
    change.effect = History::Effect::Append;
    change.pipeline = command.keys.size() == 1 ? request.machine->address.machine + 1 : 0;
  } else if (command.kind == Command::Kind::Delete) {
    change.effect = History::Effect::Delete;
  }
  for (const std::string& key : command.keys) {
    history_.add(key, change);
    if (command.expiry > 0 && is_volatile(key)) {
      history_.add(key, {.effect = History::Effect::Delete,
                         .element = history_.new_element(),
                         .began = request.began});
    }
  }
}

void Clients::finish(Request& request, const OperationResult& result) {
  if (request.outcome) {
    run_.fail(label_of(request) + " is answered twice");
  }
  request.outcome = result.outcome;
  request.is_rejected = result.reply == kErrorReply;
  const std::string_view outcome = kOutcomeNames.at(static_cast<std::size_t>(request.kind))
                                       .at(static_cast<std::size_t>(result.outcome));
  run_.count(request.is_rejected ? "requests rejected by a full store" : outcome);

  const std::vector<std::string>& keys = request.command.keys;
  const bool shows_values = request.has_succeeded() && (request.kind == Operation::Kind::Read ||
                                                        request.kind == Operation::Kind::Update);
  std::vector<Content> values(keys.size());
  if (shows_values && (!decode(result.reply, values) || values.size() != keys.size())) {
    run_.fail(label_of(request) + " has the reply of another command");
    return;
  }
  if (request.has_succeeded() && request.kind == Operation::Kind::Overwrite &&
      result.reply != kOkReply) {
    run_.fail(label_of(request) + " is acknowledged without the store's reply");
  }
  if (run_.is_traced()) {
    run_.trace("CLIENT " + label_of(request) + " ends: " + std::string(outcome) + " " +
               (request.is_rejected ? "rejected" : describe(values.front().elements)));
  }

  const History::Moment now = history_.tick();
  const bool is_durable = request.is_durable && (request.level != Consistency::DcOne ||
                                                 cluster_.changing_member == nullptr);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const Elements& value = values[i].elements;
    if (History::Change* const change = history_.find(keys[i], request.command.element)) {
      change->is_refused = result.outcome == OperationResult::Outcome::NotExecuted;
      change->acknowledged = request.has_succeeded() && is_durable ? now : History::kNever;
      change->reply = value;
      if (shows_values && (value.empty() || value.back() != change->element)) {
        run_.fail(label_of(request) + " has the reply " + describe(value));
      }
    }
    if (shows_values && request.kind == Operation::Kind::Update && is_durable) {
      check_single_execution(request, keys[i], value);
    }
    if (shows_values && request.scope != 0) {
      history_.observe(keys[i], {.observer = label_of(request),
                                 .value = value,
                                 .scope = request.scope,
                                 .began = request.began,
                                 .ended = now});
    }
  }
}

/// An element that follows different elements in two replies was appended twice, and updates have
/// built on both executions. The value alone does not show that, if an overwrite came in between.
void Clients::check_single_execution(const Request& update, const std::string& key,
                                     const Elements& reply) {
  if (cluster_.layout().settings.options.ordering_datacenter == ring::kLocalOrdering) {
    return;
  }
  Element before = 0;
  for (const Element element : reply) {
    if (predecessors_.try_emplace({key, element}, before).first->second != before) {
      run_.fail(label_of(update) + " has the reply " + describe(reply) + ", but write " +
                std::to_string(element) + " has already been applied to another value");
    }
    before = element;
  }
}

const Clients::Request* Clients::find_unanswered() const {
  for (const Request& request : requests_) {
    if (!request.outcome && request.machine->process == request.process) {
      return &request;
    }
  }
  return nullptr;
}

}  // namespace kvferry::convergence::sim

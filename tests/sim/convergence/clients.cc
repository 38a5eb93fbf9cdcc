#include "tests/sim/convergence/clients.h"

#include <algorithm>
#include <array>
#include <ranges>
#include <utility>

#include "ring/engine/state/operation.h"
#include "ring/model/codec.h"
#include "tests/sim/convergence/describe.h"

namespace kvferry::convergence::sim {
namespace {

using ring::Consistency;

/// By Operation::Kind and Outcome.
constexpr std::array<std::array<std::string_view, 3>, 4> kOutcomeNames = {{
    {"reads not executed", "reads unknown", "reads done"},
    {"overwrites not executed", "overwrites unknown", "overwrites done"},
    {"updates not executed", "updates unknown", "updates done"},
    {"flushes not executed", "flushes unknown", "flushes done"},
}};

std::string label_of(const Clients::Request& request) {
  return "request <" + describe(request.command) + "> at " + request.machine->node.name;
}

}  // namespace

Clients::Clients(Run& run, Cluster& cluster, History& history, std::vector<std::string> keys)
    : run_(run), cluster_(cluster), history_(history), keys_(std::move(keys)) {}

Operation::Kind Clients::classify(const Command& command) {
  if (command.is_read()) {
    return Operation::Kind::Read;
  }
  return command.is_overwrite() ? Operation::Kind::Overwrite : Operation::Kind::Update;
}

bool Clients::takes_requests(const Machine& machine) {
  // A node that is cut off cannot tell that its store is foreign, and serves DC_ONE from it.
  return machine.engine() != nullptr && !machine.has_foreign_store &&
         machine.process->routing().phase >= Phase::Switched;
}

const Clients::Request* Clients::send(Machine& machine, Command command, Consistency level) {
  const std::vector<const Request*> sent = send_batch(machine, {std::move(command)}, level);
  return sent.empty() ? nullptr : sent.front();
}

std::vector<const Clients::Request*> Clients::send_batch(Machine& machine,
                                                         std::vector<Command> commands,
                                                         Consistency level) {
  if (!takes_requests(machine)) {
    return {};
  }
  const Routing& routing = machine.process->routing();
  const bool is_routing_stale = run_.chance(0.03);
  std::vector<const Request*> all;
  std::array<std::vector<Request*>, 2> by_path;
  for (Command& command : commands) {
    const Operation::Kind kind = classify(command);
    Request& request = begin(machine, kind, level, std::move(command));
    all.push_back(&request);
    const bool is_logged =
        !routing.log_datacenter.empty() &&
        needs_log(kind, level, routing.is_in_log_datacenter, routing.orders_remote_writes);
    by_path.at(is_logged || is_routing_stale ? 1 : 0).push_back(&request);
  }
  for (const std::vector<Request*>& requests : by_path) {
    if (!requests.empty()) {
      submit(requests);
    }
  }
  return all;
}

const Clients::Request* Clients::flush(Machine& machine) {
  if (!takes_requests(machine)) {
    return nullptr;
  }
  std::vector<std::string> keys = keys_;
  std::string query;
  if (cluster_.layout().has_databases && run_.chance(0.93)) {
    const std::uint32_t database = database_of(keys[run_.below(keys.size())]);
    std::erase_if(keys,
                  [database](const std::string& key) { return database_of(key) != database; });
    query = encode(whole_walk(KeyQuery::Kind::Flush, database));
  }
  Request& request = begin(machine, Operation::Kind::Flush, Consistency::DcEachSafeQuorum,
                           {.kind = Command::Kind::Delete, .keys = keys});
  // A walk can miss a key that has yet to arrive from another datacenter.
  request.is_durable = cluster_.layout().datacenters.size() == 1;
  cluster_.ledger().has_flushes = true;
  flushes_.push_back(&request);
  record(request);
  machine.engine()->run_keyless(
      {.kind = request.kind, .level = request.level, .command = query},
      [this, &request](OperationResult&& result) { finish(request, result); });
  return &request;
}

Clients::Request& Clients::begin(Machine& machine, Operation::Kind kind, Consistency level,
                                 Command command) {
  for (Request* const flush : flushes_) {
    if (!flush->is_open() && flush->ended == History::kNever) {
      flush->ended = history_.tick();  // Its client has seen its node die.
    }
  }
  command.element = history_.new_element();
  Request& request = requests_.emplace_back(Request{.machine = &machine,
                                                    .process = machine.process,
                                                    .kind = kind,
                                                    .level = level,
                                                    .command = std::move(command),
                                                    .began = history_.tick()});
  choose_scope(request);
  review_order(request);
  if (run_.is_traced()) {
    run_.trace("CLIENT " + label_of(request) + " begins, " + std::string(name_of(level)));
  }
  return request;
}

void Clients::submit(const std::vector<Request*>& requests) {
  const Request& first = *requests.front();
  RequestBatch batch{.level = first.level};
  for (Request* const request : requests) {
    request->pipeline = first.command.element;
    record(*request);
    const std::vector<std::string>& keys = request->command.keys;
    add_request(batch, {static_cast<LogRequest::Kind>(request->kind),
                        {keys.begin(), keys.end()},
                        encode(request->command)});
    // A worker lets a request with any absolute expiry time run alone, even with a distant one.
    const bool runs_alone = (request->kind == Operation::Kind::Update && run_.chance(0.1)) ||
                            (request->command.expiry > 0 && is_volatile(keys.front()));
    batch.unordered.push_back({.level = first.level, .runs_alone = runs_alone});
  }
  run_.count("batches", requests.size() > 1 ? 1 : 0);
  first.machine->engine()->submit(
      std::move(batch), [this, requests](BatchResult&& result) { finish_batch(requests, result); });
}

void Clients::finish_batch(const std::vector<Request*>& requests, const BatchResult& result) {
  std::vector<std::string> replies;
  std::string reply;
  if (!for_each_in(result.replies, reply, [&] { replies.push_back(reply); }) ||
      replies.size() != requests.size() ||
      (!result.outcomes.empty() && result.outcomes.size() != requests.size())) {
    run_.fail("the batch of " + label_of(*requests.front()) + " has a malformed result");
    return;
  }
  for (std::size_t i = 0; i < requests.size(); ++i) {
    finish(*requests[i],
           {result.outcomes.empty() ? Outcome::Done : result.outcomes[i], replies[i]});
  }
}

bool Clients::is_serial(const Machine& machine, const Command& command, Consistency level) {
  // A sole replica serves without its log until it is current.
  std::set<std::string_view> steady_racks;
  std::vector<const Machine*> voters;
  for (const Machine* const member : cluster_.members()) {
    if (member->address.datacenter == 0 && member != cluster_.changing_member) {
      steady_racks.insert(member->node.rack);
      voters.push_back(member);
    }
  }
  return level != Consistency::DcOne &&
         needs_log(classify(command), level,
                   machine.address.datacenter == cluster_.ordering_datacenter,
                   cluster_.layout().settings.options.orders_remote_writes) &&
         cluster_.has_switched_to_logs() &&
         (steady_racks.size() > 1 ||
          (cluster_.changing_member == nullptr && std::ranges::all_of(voters, &Machine::is_whole)));
}

void Clients::review_order(Request& request) {
  request.is_serial = request.is_serial && request.kind != Operation::Kind::Flush &&
                      is_serial(*request.machine, request.command, request.level);
  if (!request.is_serial && request.kind != Operation::Kind::Read) {
    for (const std::string& key : request.command.keys) {
      unordered_tags_.emplace(tag_of(key));
    }
  }
}

std::vector<SerialRequest> Clients::serial_requests(std::string_view tag) {
  std::vector<SerialRequest> serial;
  for (const Request& request : requests_ | std::views::drop(checked_requests_)) {
    if (!request.is_serial || tag_of(request.command.keys.front()) != tag || request.is_rejected ||
        request.command.kind == Command::Kind::Watch || request.outcome == Outcome::NotExecuted) {
      continue;
    }
    std::vector<Execution>& executions = cluster_.ledger().executions[request.command.element];
    // While too many stores refuse writes, reads bypass the log, and have a weaker promise.
    if (request.kind == Operation::Kind::Read && cluster_.has_had_full_store &&
        !std::ranges::all_of(executions, &Execution::is_logged)) {
      continue;
    }
    serial.push_back({.command = request.command,
                      .began = request.began,
                      .ended = request.has_succeeded() ? request.ended : History::kNever});
    if (!request.parts.empty()) {
      executions = join_executions(request.parts);
    }
    for (const Execution& execution : executions) {
      if (request.has_succeeded() ? execution.reply == request.reply : execution.has_changed()) {
        serial.back().executions.push_back(&execution);
      }
    }
  }
  return serial;
}

void Clients::check_serial_order(bool are_replicas_equal) {
  // A write whose node has died gets no review at its end. A sole replica may have run it without
  // its log all the same.
  for (const Request& request : requests_ | std::views::drop(checked_requests_)) {
    const auto is_unordered_change = [](const Execution& one) {
      return !one.is_logged && one.has_changed();
    };
    if (!request.outcome && cluster_.rack_count(0) == 1 &&
        std::ranges::any_of(cluster_.ledger().executions[request.command.element],
                            is_unordered_change)) {
      unordered_tags_.emplace(tag_of(request.command.keys.front()));
    }
  }
  std::map<std::string_view, std::map<std::string, Elements>> baselines_by_tag;
  for (const std::string& key : keys_) {
    const std::vector<Elements>& values = history_.baselines(key);
    baselines_by_tag[tag_of(key)][key] = values.front();
    if (std::ranges::count(values, values.front()) != std::ssize(values)) {
      unordered_tags_.emplace(tag_of(key));
    }
  }
  for (const auto& [tag, baselines] : baselines_by_tag) {
    if (unordered_tags_.contains(tag) || cluster_.has_restarted_majority) {
      continue;
    }
    std::vector<SerialRequest> requests = serial_requests(tag);
    run_.count("requests checked for a serial order", requests.size());
    Execution last{.unix_ms = run_.unix_ms()};
    if (are_replicas_equal) {
      requests.push_back(
          {.began = history_.tick(), .ended = history_.tick(), .executions = {&last}});
      for (const auto& [key, baseline] : baselines) {
        requests.back().command.keys.push_back(key);
        last.before.push_back(cluster_.owners_of(key).front()->server.find(key, last.unix_ms));
      }
      last.after = last.before;
    }
    if (const std::string anomaly = find_serial_anomaly(requests, baselines); !anomaly.empty()) {
      run_.fail(anomaly);
    }
    for (const Request& request : requests_ | std::views::drop(checked_requests_)) {
      if (request.watch != nullptr && request.has_succeeded()) {
        check_watch(request, requests);
      }
    }
  }
  checked_requests_ = requests_.size();
  unordered_tags_.clear();
  cluster_.has_restarted_majority = false;
}

void Clients::choose_scope(Request& request) {
  const std::size_t home = request.machine->address.datacenter;
  request.is_durable = request.level != Consistency::DcOne;
  if (request.level == Consistency::DcEachSafeQuorum) {
    request.scope = kEverywhere;
  } else if (request.level != Consistency::DcOne) {
    request.scope = 1U << home;
  }
  // In a ring of two, each host accepts updates at DC_ONE alone, even one that has lost its place.
  const bool may_be_cut_off = request.level == Consistency::DcOne &&
                              request.machine->may_be_replaced && cluster_.rack_count(home) == 2;
  if (request.kind == Operation::Kind::Update && cluster_.ordering_datacenter && !may_be_cut_off) {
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
    change.pipeline = command.keys.size() == 1 ? request.pipeline : 0;
  } else if (command.kind == Command::Kind::Delete) {
    change.effect = History::Effect::Delete;
  }
  for (const std::string& key : command.keys) {
    if (command.is_conditional()) {
      history_.exempt(key);
      rearranged_keys_.insert(key);
      continue;
    }
    history_.add(key, change);
    if (command.expiry > 0 && is_volatile(key)) {
      history_.add(key, {.effect = History::Effect::Delete,
                         .element = history_.new_element(),
                         .began = request.began});
    }
  }
}

void Clients::note_result(Request& request, const OperationResult& result) {
  if (request.outcome) {
    run_.fail(label_of(request) + " is answered twice");
  }
  request.outcome = result.outcome;
  request.reply = result.reply;
  request.ended = history_.tick();
  review_order(request);
}

void Clients::finish(Request& request, const OperationResult& result) {
  note_result(request, result);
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

  const History::Moment now = request.ended;
  const bool is_durable = request.is_durable && (request.level != Consistency::DcOne ||
                                                 cluster_.changing_member == nullptr);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const Elements& value = values[i].elements;
    if (History::Change* const change = history_.find(keys[i], request.command.element)) {
      change->is_refused = result.outcome == Outcome::NotExecuted;
      change->acknowledged = request.has_succeeded() && is_durable ? now : History::kNever;
      change->bypasses_log = (request.scope & 1U) == 0 && cluster_.expects_logs();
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
  if (cluster_.layout().settings.options.ordering_datacenter == ring::kLocalOrdering ||
      rearranged_keys_.contains(key)) {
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

void Clients::check_flushes() {
  if (flushes_.empty() || cluster_.layout().are_caches) {
    return;
  }
  const History::Moment end = std::ranges::max(flushes_, {}, &Request::ended)->ended;
  const Stamp epoch = cluster_.members().front()->server.image.last_flush();
  const auto is_erased = [&epoch](const Execution& one) {
    return one.is_logged && one.epoch.value_or(epoch) < epoch;
  };
  for (const Request& request : requests_ | std::views::drop(checked_requests_)) {
    if (request.began < end || !request.has_succeeded() || request.level == Consistency::DcOne ||
        request.kind == Operation::Kind::Read) {
      continue;
    }
    const std::vector<Execution>& executions =
        cluster_.ledger().executions[request.command.element];
    if (!executions.empty() && std::ranges::all_of(executions, is_erased)) {
      run_.fail(label_of(request) + " has been erased by a flush that had ended before it began");
    }
  }
  flushes_.clear();
}

const Clients::Request* Clients::find_unanswered() const {
  for (const Request& request : requests_) {
    if (request.is_open()) {
      return &request;
    }
  }
  return nullptr;
}

}  // namespace kvferry::convergence::sim

#include "ring/engine/ranges/dispatcher.h"

#include <algorithm>
#include <utility>

#include "ring/engine/paxos/overwrite_path.h"
#include "ring/engine/paxos/read_path.h"
#include "ring/engine/ranges/pending_batch.h"
#include "ring/engine/ranges/range_parts.h"
#include "ring/model/compound.h"

namespace kvferry::convergence {

namespace {

/// Calls `run(operation, done)` when the earlier operations of `scope` on its keys have ended.
template <typename Run>
void run_in_turn(KeyLocks& turns, const std::string& scope, Operation operation,
                 OperationHandler done, Run run) {
  std::vector<std::string> keys = operation.keys;
  for (std::string& key : keys) {
    key += scope;
  }
  OperationHandler releasing = [&turns, keys,
                                done = std::move(done)](OperationResult&& result) mutable {
    done(std::move(result));
    turns.release(keys);
  };
  turns.acquire(keys, [run, held = std::move(operation), finish = std::move(releasing)]() mutable {
    run(std::move(held), std::move(finish));
  });
}

}  // namespace

Route::Route(RangeParts& parts, const LogRange& range, const Stamp& ballot_in)
    : ballot(ballot_in),
      submitter(range.group, parts.logs.tuning(), *this,
                {parts.node.self(), parts.node.environment.random() / 2}),
      parts_(parts) {}

void Route::send(NodeId to, const log::Message& message) {
  if (!ballot.is_zero()) {
    parts_.transport.send(ballot, to, message);
  }
}

Dispatcher::Dispatcher(RangeParts& parts) : parts_(parts), node_(parts.node), waits_(parts) {}

bool Dispatcher::is_unlogged(const ring::BucketType& bucket) const {
  const auto datacenters = node_.layout().datacenters();
  const std::string& name = bucket.ordering_datacenter;
  return !name.empty() && name != datacenters[parts_.logs.layout()->datacenter].name &&
         !(name == ring::kLocalOrdering && datacenters.size() == 1);
}

void Dispatcher::execute(Operation operation, OperationHandler done) {
  const auto is_elsewhere = [this](const std::string& key) {
    const ring::BucketType* const bucket = node_.buckets.find(plain_key_of(key));
    return bucket != nullptr && is_unlogged(*bucket);
  };

  if (!parts_.logs.is_on() ||
      !needs_log(operation.kind, operation.level, parts_.logs.layout()->is_local) ||
      std::ranges::any_of(operation.keys, is_elsewhere)) {
    run_protocol_1(std::move(operation), std::move(done));
    return;
  }
  run_in_turn(turns_, {}, std::move(operation), std::move(done),
              [this](const Operation& one, OperationHandler finish) {
                RequestBatch batch{.level = one.level};
                add_request(batch, {static_cast<LogRequest::Kind>(one.kind),
                                    {one.keys.begin(), one.keys.end()},
                                    one.command});
                submit(std::move(batch),
                       [finish = std::move(finish)](BatchResult&& result) mutable {
                         finish(std::move(unpack_results(result).front()));
                       });
              });
}

void Dispatcher::submit(RequestBatch batch, BatchHandler done) {
  LogRequest request;
  Attempt attempt;
  if (batch.is_compound && decode_attempt(batch.requests, request, attempt)) {
    waits_.start(attempt.ticket, std::move(batch), std::move(done));
  } else {
    start_batch(parts_, std::move(batch), std::move(done));
  }
}

void Dispatcher::execute_unordered(const std::string& scope, Operation operation,
                                   OperationHandler done) {
  run_in_turn(turns_, scope, std::move(operation), std::move(done),
              [this](Operation one, OperationHandler finish) {
                run_protocol_1(std::move(one), std::move(finish));
              });
}

void Dispatcher::run_protocol_1(Operation operation, OperationHandler done) {
  done = parts_.protocol.await(std::move(done));
  if (node_.state.get().phase < Phase::Switched) {
    done({.outcome = OperationResult::Outcome::NotExecuted});
  } else if (operation.kind == Operation::Kind::Read) {
    coordinate_read(parts_.paxos, std::move(operation), std::move(done));
  } else if (operation.kind == Operation::Kind::Overwrite) {
    coordinate_overwrite(parts_.paxos, std::move(operation), std::move(done));
  } else {
    parts_.paxos.update_sender.submit(std::move(operation), {}, std::move(done));
  }
}

bool Dispatcher::has_majority(std::span<const NodeId> voters) const {
  return 2 * std::ranges::count_if(voters,
                                   [this](NodeId id) { return node_.peers.is_responsive(id); }) >
         std::ssize(voters);
}

Stamp Dispatcher::latest_ballot(const LogRange& range) const {
  Stamp latest;
  for (const Owner& owner : range.range->owners) {
    if (const RangeStatus* const status = parts_.logs.status_of(owner.id, range)) {
      latest = std::max(latest, status->charter.ballot);
    }
  }
  return latest;
}

Route& Dispatcher::route_of(const LogRange& range) {
  std::unique_ptr<Route>& route = routes_[range.shape];
  if (route == nullptr) {
    route = std::make_unique<Route>(parts_, range, latest_ballot(range));
    by_ballot_.emplace(route->ballot, route.get());
  }
  return *route;
}

void Dispatcher::touch(Route& route) {
  if (!std::exchange(route.is_touched, true)) {
    touched_.push_back(&route);
    parts_.transport.wake();
  }
}

void Dispatcher::pump() {
  for (Route* const route : touched_) {
    const RangeReplica* const replica = parts_.logs.find(route->ballot);
    if (replica != nullptr && replica->log().is_leader()) {
      route->submitter.on_news(replica->log().news(), node_.environment.now());
    }
    route->is_touched = false;
    route->submitter.step(node_.environment.now(),
                          replica == nullptr ? 0 : replica->log().confirmed_term());
  }
  touched_.clear();
}

void Dispatcher::on_message(const Stamp& ballot, log::Message message) {
  for (auto found = by_ballot_.lower_bound(ballot);
       found != by_ballot_.end() && found->first == ballot; ++found) {
    Route& route = *found->second;
    if (auto* const answer = std::get_if<log::Answer>(&message)) {
      route.submitter.on_answer(*answer, node_.environment.now());
    } else {
      route.submitter.on_news(std::get<log::LeaderNews>(message), node_.environment.now());
    }
    if (route.retired_at) {
      route.submitter.review();
    }
    if (!route.submitter.is_idle()) {
      touch(route);
    }
  }
}

void Dispatcher::review(Route& route) {
  route.submitter.review();
  if (!route.submitter.is_idle() || route.submitter.is_leaderless()) {
    touch(route);
  }
}

void Dispatcher::step() {
  const bool is_new_epoch = std::exchange(epoch_, node_.state.epoch()) != epoch_;
  for (auto& [shape, route] : routes_) {
    const LogRange* const range = parts_.logs.layout()->find(shape);
    if (range == nullptr || is_new_epoch || !parts_.logs.is_on() ||
        latest_ballot(*range) > route->ballot) {
      retired_.emplace_back(std::move(route))->retired_at = node_.environment.now();
    }
  }
  std::erase_if(routes_, [](const auto& one) { return one.second == nullptr; });
  for (const auto& [ballot, route] : by_ballot_) {
    review(*route);
  }
  waits_.step();
}

void Dispatcher::tick() {
  const auto is_over = [](const Route& route) {
    return route.retired_at && route.submitter.is_idle() && !route.is_touched;
  };
  std::erase_if(by_ballot_, [&](const auto& one) { return is_over(*one.second); });
  std::erase_if(retired_, [&](const auto& route) { return is_over(*route); });
  waits_.step();
  bool is_late = false;
  for (const auto& [ballot, route] : by_ballot_) {
    review(*route);
    is_late = is_late || route->submitter.is_late(node_.environment.now());
  }
  // A status that gets no reply shows which link has failed.
  if (is_late && node_.environment.now() >= probe_at_) {
    probe_at_ = node_.environment.now() + node_.settings.log.election_timeout;
    node_.announce();
  }
}

void Dispatcher::resend() {
  for (const auto& [ballot, route] : by_ballot_) {
    route->submitter.resend();
    touch(*route);
  }
}

}  // namespace kvferry::convergence

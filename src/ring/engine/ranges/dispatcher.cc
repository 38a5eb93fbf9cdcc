#include "ring/engine/ranges/dispatcher.h"

#include <algorithm>
#include <utility>

#include "core/base/arrivals.h"
#include "ring/engine/ranges/pending_batch.h"
#include "ring/engine/ranges/range_parts.h"
#include "ring/model/compound.h"

namespace kvferry::convergence {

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

void Route::send_ahead(NodeId to, const log::Message& message) {
  if (!ballot.is_zero()) {
    parts_.transport.send(ballot, to, message, Channel::Control);
  }
}

const Grace& Route::grace() const {
  return parts_.node.grace;
}

Dispatcher::Dispatcher(RangeParts& parts) : parts_(parts), node_(parts.node), waits_(parts) {}

bool Dispatcher::is_unlogged(const ring::BucketType& bucket) const {
  const auto datacenters = node_.layout().datacenters();
  const std::string& name = bucket.ordering_datacenter;
  return !name.empty() && name != datacenters[parts_.logs.layout()->datacenter].name &&
         !(name == ring::kLocalOrdering && datacenters.size() == 1);
}

bool Dispatcher::has_unlogged(std::span<const std::string_view> keys) const {
  return std::ranges::any_of(keys, [this](std::string_view key) {
    const ring::BucketType* const bucket = node_.buckets.find(plain_key_of(key));
    return bucket != nullptr && is_unlogged(*bucket);
  });
}

void Dispatcher::submit(RequestBatch batch, BatchHandler done) {
  LogRequest request;
  Attempt attempt;
  if (batch.is_compound && decode_attempt(batch.requests, request, attempt)) {
    waits_.start(attempt.ticket, std::move(batch), std::move(done));
  } else if (const std::size_t bytes = batch.requests.size();
             bytes >= base::kLargeMessageBytes && parts_.logs.is_on()) {
    parts_.transport.handle_large(
        bytes, [this, held = std::move(batch), finish = std::move(done)]() mutable {
          start_batch(parts_, std::move(held), std::move(finish));
        });
  } else {
    start_batch(parts_, std::move(batch), std::move(done));
  }
}

void Dispatcher::hold(base::Callback<void()> done) {
  const base::Millis patience = node_.settings.log.election_timeout;
  held_epoch_ = node_.state.epoch();
  held_until_ = node_.environment.now() + (2 * patience);
  await_open_batches(node_.environment.now() + patience, std::move(done));
}

bool Dispatcher::is_holding() const {
  return node_.environment.now() < held_until_ && held_epoch_ == node_.state.epoch();
}

void Dispatcher::await_open_batches(base::SteadyTime end, base::Callback<void()> done) {
  if (node_.environment.now() >= end || std::ranges::all_of(by_ballot_, [](const auto& one) {
        return one.second->submitter.is_idle();
      })) {
    done();
    return;
  }
  node_.environment.after(node_.settings.log.spare_interval,
                          [this, end, finish = std::move(done)]() mutable {
                            await_open_batches(end, std::move(finish));
                          });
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

std::string_view Dispatcher::requests_of(const Stamp& ballot, std::uint64_t number) const {
  std::string_view requests;
  for (auto [found, end] = by_ballot_.equal_range(ballot); found != end && requests.empty();
       ++found) {
    requests = found->second->submitter.requests_of(number);
  }
  return requests;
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

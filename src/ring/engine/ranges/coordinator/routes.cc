#include "ring/engine/ranges/coordinator/routes.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "ring/engine/ranges/log_directory.h"
#include "ring/engine/ranges/log_transport.h"
#include "ring/engine/ranges/replica/range_logs.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {

Route::Route(NodeContext& node, LogTransport& transport, const LogRange& range,
             const log::Tuning& tuning, const Stamp& ballot_in)
    : ballot(ballot_in),
      submitter(range.group, tuning, *this, {node.self(), node.environment.random() / 2}),
      transport_(transport),
      timeouts_(node.timeouts) {}

void Route::send(NodeId to, const log::Message& message) {
  if (!ballot.is_zero()) {
    transport_.send(ballot, to, message);
  }
}

void Route::send_ahead(NodeId to, const log::Message& message) {
  if (!ballot.is_zero()) {
    transport_.send(ballot, to, message, Channel::Control);
  }
}

const Timeouts& Route::timeouts() const {
  return timeouts_;
}

void Routes::hold(base::Callback<void()> done) {
  const base::Millis time_limit = node_.settings.log.election_timeout;
  held_epoch_ = node_.state.epoch();
  held_until_ = node_.environment.now() + (2 * time_limit);
  await_open_batches(node_.environment.now() + time_limit, std::move(done));
}

bool Routes::is_holding() const {
  // New batches are held back during a flush of all databases, which changes the epoch and replaces
  // all logs. Keep holding them after the flush until step() has noticed the new epoch. Until then
  // the routes lead to the old logs, where a write could end with an unknown outcome.
  const Stamp& epoch = node_.state.epoch();
  return node_.environment.now() < held_until_ && (held_epoch_ == epoch || epoch_ != epoch);
}

void Routes::await_open_batches(base::SteadyTime end, base::Callback<void()> done) {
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

Route& Routes::route_of(const LogRange& range) {
  KVF_AUDIT(directory_.layout()->find(range.shape) != nullptr);
  std::unique_ptr<Route>& route = routes_[range.shape];
  if (route == nullptr) {
    route = std::make_unique<Route>(node_, transport_, range, directory_.tuning(),
                                    directory_.latest_ballot(range));
    by_ballot_.emplace(route->ballot, route.get());
  }
  return *route;
}

void Routes::touch(Route& route) {
  if (!std::exchange(route.is_touched, true)) {
    touched_.push_back(&route);
    transport_.wake();
  }
}

void Routes::pump() {
  for (Route* const route : touched_) {
    const RangeReplica* const replica = logs_.find(route->ballot);
    if (replica != nullptr && replica->log().is_leader()) {
      route->submitter.on_leader_status(replica->log().leader_status(), node_.environment.now());
    }
    route->is_touched = false;
    route->submitter.step(node_.environment.now(),
                          replica == nullptr ? log::Term() : replica->log().confirmed_term());
  }
  touched_.clear();
}

void Routes::on_message(const Stamp& ballot, log::Message message) {
  for (auto found = by_ballot_.lower_bound(ballot);
       found != by_ballot_.end() && found->first == ballot; ++found) {
    Route& route = *found->second;
    if (auto* const answer = std::get_if<log::Answer>(&message)) {
      route.submitter.on_answer(*answer, node_.environment.now());
    } else if (const auto* const receipt = std::get_if<log::Receipt>(&message)) {
      route.submitter.on_receipt(*receipt);
    } else {
      route.submitter.on_leader_status(std::get<log::LeaderStatus>(message),
                                       node_.environment.now());
    }
    if (route.retired_at) {
      route.submitter.review();
    }
    if (!route.submitter.is_idle()) {
      touch(route);
    }
  }
}

std::string_view Routes::requests_of(const Stamp& ballot, std::uint64_t number) const {
  std::string_view requests;
  for (auto [found, end] = by_ballot_.equal_range(ballot); found != end && requests.empty();
       ++found) {
    requests = found->second->submitter.requests_of(number);
  }
  return requests;
}

void Routes::review(Route& route) {
  route.submitter.review();
  if (!route.submitter.is_idle() || route.submitter.is_leaderless()) {
    touch(route);
  }
}

void Routes::step() {
  const bool is_new_epoch = std::exchange(epoch_, node_.state.epoch()) != epoch_;
  for (auto& [shape, route] : routes_) {
    const LogRange* const range = directory_.layout()->find(shape);
    if (range == nullptr || is_new_epoch || !directory_.is_on() ||
        directory_.latest_ballot(*range) > route->ballot) {
      retired_.emplace_back(std::move(route))->retired_at = node_.environment.now();
    }
  }
  std::erase_if(routes_, [](const auto& one) { return one.second == nullptr; });
  for (const auto& [ballot, route] : by_ballot_) {
    review(*route);
  }
}

void Routes::drop_finished() {
  KVF_AUDIT(by_ballot_.size() == routes_.size() + retired_.size());
  const auto is_over = [](const Route& route) {
    return route.retired_at && route.submitter.is_idle() && !route.is_touched;
  };
  std::erase_if(by_ballot_, [&](const auto& one) { return is_over(*one.second); });
  std::erase_if(retired_, [&](const auto& route) { return is_over(*route); });
}

void Routes::tick() {
  bool is_late = false;
  for (const auto& [ballot, route] : by_ballot_) {
    review(*route);
    is_late = is_late || route->submitter.is_late(node_.environment.now());
  }
  // A leader's answer is overdue, so send this node's status to the peers now. A status that gets
  // no reply reveals which link has failed.
  if (is_late && node_.environment.now() >= probe_at_) {
    probe_at_ = node_.environment.now() + node_.settings.log.election_timeout;
    node_.announce();
  }
}

void Routes::resend() {
  for (const auto& [ballot, route] : by_ballot_) {
    route->submitter.resend();
    touch(*route);
  }
}

}  // namespace kvferry::convergence

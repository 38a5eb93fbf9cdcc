#include "ring/engine/ranges/replica/waitlist.h"

#include <algorithm>
#include <span>
#include <utility>

#include "ring/engine/ranges/replica/command_head.h"

namespace kvferry::convergence {

namespace {

/// Only a miss ends a supply of this size.
constexpr std::int64_t kUnknownSupply = std::int64_t{1} << 40;

/// Returns the most by which an effect's command can raise the number of a key's elements.
std::int64_t supply_of(std::string_view command) {
  const CommandHead head(command);
  const std::int64_t arguments = static_cast<std::int64_t>(head.words) - 2;
  if (head.is_among({"LPUSH", "RPUSH", "LPUSHX", "RPUSHX"})) {
    return arguments;
  }
  if (head.is_among({"LPOP", "RPOP", "LMPOP", "ZPOPMIN", "ZPOPMAX", "ZMPOP"})) {
    return -1;
  }
  if (head.is_among({"ZADD"})) {
    return arguments / 2;
  }
  if (head.is_among({"XADD", "LMOVE", "RPOPLPUSH"})) {
    return 1;
  }
  return head.is_among(
             {"LREM", "LTRIM", "ZREM", "XACK", "XCLAIM", "XREADGROUP", "XTRIM", "PERSIST"})
             ? 0
             : kUnknownSupply;
}

}  // namespace

Waitlist::Waiter& Waitlist::add(const log::SubmissionId& id, const LogRequest& request,
                                const Attempt& attempt) {
  const Id name(id.coordinator, attempt.ticket);
  Waiter& waiter = waiters_[name];
  if (waiter.lines.empty()) {
    waiter.rank = {place_of(name, attempt), name};
    std::string queue(attempt.queue);
    if (queue.empty()) {
      Encoder(queue).put(name.first);
      Encoder(queue).put(name.second);
    }
    for (const std::string_view key : std::span(request.keys).first(attempt.awaited_keys)) {
      lines_[waiter.lines.emplace_back(key, queue)].waiters[waiter.rank] = &waiter;
    }
  }
  return waiter;
}

/// Puts a newcomer behind all parked waiters, even if its node's clock is behind theirs. The time
/// at which a wait began decides only among waiters that this leader has inherited.
std::uint64_t Waitlist::place_of(const Id& name, const Attempt& attempt) const {
  if (!attempt.is_repeated) {
    return std::max(attempt.since, last_place_ + 1);
  }
  const auto moved = moved_places_.find(name);
  return moved == moved_places_.end() ? attempt.since : moved->second;
}

void Waitlist::park(Waiter& waiter, const log::SubmissionId& id, const Attempt& attempt) {
  const auto& [place, name] = waiter.rank;
  last_place_ = std::max(last_place_, place);
  if (place != attempt.since) {
    moved_places_[name] = place;
  }
  waiter.submission = {.id = id};
  waiter.state = State::Parked;
  waiter.is_late = false;
  active_.erase(waiter.rank);
}

void Waitlist::on_submission(log::Submission submission, base::SteadyTime now) {
  LogRequest request;
  Attempt attempt;
  if (!submission.is_compound || !decode_attempt(submission.requests, request, attempt)) {
    admit_(std::move(submission));
    return;
  }
  Waiter& waiter = add(submission.id, request, attempt);
  if (submission.id.number > waiter.submission.id.number) {
    waiter.submission = std::move(submission);
    waiter.state = State::Held;
    waiter.changed_at = now;
    waiter.is_late = false;
    active_[waiter.rank] = &waiter;
  } else if (waiter.state != State::Held) {
    admit_(std::move(submission));  // It has run already, and the log knows its reply.
  }
}

void Waitlist::change_supply(std::string_view key, std::string_view command) {
  sought_.first.assign(key);
  for (auto line = lines_.lower_bound(sought_); line != lines_.end() && line->first.first == key;
       ++line) {
    std::int64_t& supply = line->second.supply;
    supply = std::clamp<std::int64_t>(supply + supply_of(command), 0, kUnknownSupply);
    if (supply == 0) {
      due_.erase(line->first);
    } else {
      due_.insert(line->first);
    }
  }
}

void Waitlist::on_executed(const log::Submission& submission, std::string_view replies) {
  LogRequest request;
  Attempt attempt;
  std::string_view reply;
  if (!submission.is_compound || !decode_attempt(submission.requests, request, attempt)) {
    return;
  }
  const bool is_miss = decode(replies, reply) && attempt.is_miss(reply);
  Waiter& waiter = add(submission.id, request, attempt);
  for (const LineName& name : waiter.lines) {
    Line& line = lines_.at(name);
    line.running = std::max<std::int64_t>(line.running - 1, 0);
    if (is_miss) {
      line.supply = 0;
      due_.erase(name);
    }
  }
  // A repeated read runs again, but its coordinator may keep the first reply and go on waiting.
  if (submission.id.number < waiter.submission.id.number ||
      (submission.id == waiter.submission.id && waiter.state != State::Held)) {
    return;
  }
  if (is_miss) {
    park(waiter, submission.id, attempt);
  } else {
    withdraw(submission.id.coordinator, attempt.ticket);
  }
}

void Waitlist::withdraw(NodeId coordinator, std::uint64_t ticket) {
  moved_places_.erase({coordinator, ticket});
  unlist({coordinator, ticket});
}

void Waitlist::unlist(Id id) {
  const auto found = waiters_.find(id);
  if (found == waiters_.end()) {
    return;
  }
  const Waiter& waiter = found->second;
  for (const LineName& name : waiter.lines) {
    Line& line = lines_[name];
    line.waiters.erase(waiter.rank);
    if (line.waiters.empty()) {
      lines_.erase(name);
      due_.erase(name);
    }
  }
  active_.erase(waiter.rank);
  waiters_.erase(found);
}

Waitlist::Waiter* Waitlist::first_of(const LineName& name) const {
  for (const auto& [rank, waiter] : lines_.at(name).waiters) {
    if (!waiter->is_late) {
      return waiter;
    }
  }
  return nullptr;
}

bool Waitlist::is_behind(const Waiter& waiter) const {
  return std::ranges::any_of(waiter.lines, [&](const LineName& name) {
    return due_.contains(name) && first_of(name) != &waiter;
  });
}

/// The waiter leaves the list, because the log may refuse its attempt. A miss brings it back.
void Waitlist::admit(Waiter& waiter, base::SteadyTime now) {
  for (const LineName& name : waiter.lines) {
    Line& line = lines_.at(name);
    line.running = now < line.busy_until ? line.running + 1 : 1;
    line.busy_until = now + kTurnTimeMax;
  }
  admit_(std::move(waiter.submission));
  unlist(waiter.rank.second);
}

void Waitlist::call(Waiter& waiter, base::SteadyTime now) {
  const auto [coordinator, ticket] = waiter.rank.second;
  waiter.is_late = !call_(coordinator, ticket) || waiter.is_late;
  waiter.state = State::Called;
  waiter.changed_at = now;
  active_[waiter.rank] = &waiter;
}

void Waitlist::call_first(const Line& line, base::SteadyTime now) {
  std::int64_t open = std::min<std::int64_t>(line.supply, kCallsPerLineMax) -
                      (now < line.busy_until ? line.running : 0);
  for (auto next = line.waiters.begin(); next != line.waiters.end() && open > 0; ++next) {
    Waiter& waiter = *next->second;
    if (waiter.state == State::Parked) {
      call(waiter, now);
    }
    open -= waiter.is_late ? 0 : 1;
  }
}

void Waitlist::step(base::SteadyTime now) {
  for (auto next = active_.begin(); next != active_.end();) {
    Waiter& waiter = *(next++)->second;
    const auto age = now - waiter.changed_at;
    if (waiter.state == State::Called) {
      waiter.is_late = waiter.is_late || age >= kTurnTimeMax;
      if (age >= kCallRepeatInterval) {
        call(waiter, now);
      }
    } else if (age >= kHoldTimeMax || !is_behind(waiter)) {
      admit(waiter, now);
    }
  }
  for (const LineName& name : due_) {
    call_first(lines_.at(name), now);
  }
}

std::vector<log::SubmissionId> Waitlist::clear() {
  std::vector<log::SubmissionId> held;
  for (const auto& [rank, waiter] : std::exchange(active_, {})) {
    if (waiter->state == State::Held) {
      held.push_back(waiter->submission.id);
    }
  }
  due_.clear();
  lines_.clear();
  waiters_.clear();
  moved_places_.clear();
  return held;
}

}  // namespace kvferry::convergence

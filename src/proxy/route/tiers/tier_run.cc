#include "proxy/route/tiers/tier_run.h"

#include <algorithm>
#include <array>
#include <utility>

#include "proxy/route/final_error.h"
#include "proxy/route/traits/request_traits.h"

namespace kvferry::route {

namespace {

/// The fill that a write waits for may belong to another worker, so the write polls.
constexpr base::Millis kFillPollInterval{1};
/// How long a replica that lacks a fill can delay the writes of that key.
constexpr base::Millis kFillLagMax{1000};

/// Recognizes the replies of RESTORE, SET NX, add and ms to a key that exists.
bool is_refused_as_present(std::string_view reply) {
  constexpr auto kRefusals =
      std::to_array<std::string_view>({"-BUSYKEY", "$-1", "_\r\n", "NOT_STORED", "NS"});
  return std::ranges::any_of(kRefusals,
                             [&](std::string_view start) { return reply.starts_with(start); });
}

}  // namespace

bool TierRun::step() {
  const Step current = next_ == nullptr ? &TierRun::start : std::exchange(next_, nullptr);
  (this->*current)();
  if (next_ == nullptr && !lagging_fills_.empty()) {
    next_ = &TierRun::end_lagging_fills;
  }
  return next_ != nullptr;
}

template <typename Visit>
bool TierRun::visit_keys(Step again, Visit visit) {
  const std::size_t end = std::min(states_.size(), next_key_ + kKeysPerStepMax);
  while (next_key_ < end) {
    visit(next_key_++);
  }
  if (end != states_.size()) {
    next_ = again;
    return false;
  }
  next_key_ = 0;
  return true;
}

void TierRun::start() {
  tries_ = 0;
  tag_wait_.reset();
  states_.clear();
  for (std::size_t key = 0; key < keys().size(); ++key) {
    states_.push_back({.gate = FillGate(keys().hash(key), tiers_.tier())});
  }
  choose_plan();
}

void TierRun::choose_plan() {
  plan_ = {};
  if (!compare_children()) {
    next_ = &TierRun::choose_plan;
    return;
  }
  if (const std::string_view error = overlap_error(); !error.empty()) {
    answer_error(error, nullptr, call::not_sent(call::FailureKind::Rejected));
    return;
  }
  const auto is_apart = [](const KeyState& state) { return state.overlap != Overlap::Whole; };
  if (std::ranges::any_of(states_, is_apart)) {
    if (options().moves && !has_moved_tags()) {
      return;
    }
    plan_ = is_move() ? Plan{} : make_plan();
    // A write that fails still deletes the old value, so a move copies that before any write.
    if (options().moves && plan_.copying == Copying::None) {
      plan_.copying = Copying::Required;
    }
  }
  next_ = plan_.copying == Copying::None ? &TierRun::begin_writes : &TierRun::attempt;
}

bool TierRun::has_moved_tags() {
  if ((traits_of(asked()) & bit_of(RequestTrait::Script)) == 0) {
    return true;
  }
  if (!tag_wait_) {
    tag_wait_.emplace(*setup().children[kBack].target, *setup().children[kFront].target,
                      setup().loop.now());
  }
  bool has_all = true;
  for (std::size_t key = 0; key < states_.size(); ++key) {
    has_all = (is_shared(key) ||
               tag_wait_->has_moved(keys().name(key), asked().redis()->ask().database())) &&
              has_all;
  }
  if (has_all) {
    return true;
  }
  if (const std::string error = tag_wait_->error(setup().loop.now()); !error.empty()) {
    answer_error(error, nullptr, call::not_sent(call::FailureKind::Rejected));
  } else {
    sleep(kFillPollInterval);
    next_ = &TierRun::choose_plan;
  }
  return false;
}

bool TierRun::compare_children() {
  const request::RouteCommand* const command = asked().redis();
  bool is_pending = false;
  for (std::size_t key = 0; key < states_.size(); ++key) {
    // A shared key was not copied, so it must not be deleted even if its servers differ later.
    if (!is_shared(key)) {
      states_[key].overlap =
          tiers_.overlap({.name = keys().name(key),
                          .is_base64 = command == nullptr && asked().shown().base64_key,
                          .database = command == nullptr ? 0 : command->ask().database()});
      is_pending = is_pending || states_[key].overlap == Overlap::Pending;
    }
  }
  if (is_pending) {
    sleep(kFillPollInterval);
  }
  return !is_pending;
}

std::string_view TierRun::overlap_error() const {
  for (std::size_t key = 0; key < states_.size(); ++key) {
    if (is_written(key) && states_[key].overlap == Overlap::Partial) {
      return "the children of this warmup or levels route share some of the key's servers but not "
             "all, so the write would delete itself; give them the same servers or none in common";
    }
    if (is_written(key) && states_[key].overlap == Overlap::Unknown) {
      return "cannot tell whether the key's old and new server differ, because one is unreachable "
             "or refuses to store a test key; try again";
    }
  }
  return {};
}

void TierRun::attempt() {
  has_conflict_ = false;
  failed_key_.reset();
  for (KeyState& state : states_) {
    state.gate.observe();
  }
  if (plan_.reads_front) {
    ask_front();
  }
  next_ = plan_.reads_front ? &TierRun::on_front : &TierRun::send_probes;
}

void TierRun::on_front() {
  const Found found = found_in_front();
  if (tries_ == 0) {
    setup().host.count(found == Found::Item || found == Found::CachedMiss ? RouteEvent::Hit
                                                                          : RouteEvent::Miss);
  }
  if (found == Found::Nothing) {
    next_ = &TierRun::send_probes;
  } else if (found == Found::Error && plan_.falls_back &&
             !(is_front_owner() && is_final_error(reply(kMainSlot)))) {
    forward(kBack, kMainSlot);
    next_ = &TierRun::on_fallen_back;
  } else {
    answer_from(kMainSlot);
    if (found == Found::CachedMiss && tiers_.count_cached_miss()) {
      next_ = &TierRun::send_probes;
    }
  }
}

void TierRun::on_fallen_back() {
  answer_like(reply(kMainSlot));
}

void TierRun::send_probes() {
  if (visit_keys(&TierRun::send_probes, [this](std::size_t key) {
        reply(status_slot(key)).reset();
        if (!is_shared(key) && (!plan_.reads_front || states_.size() > 1)) {
          probe(key);
        }
      })) {
    next_ = &TierRun::send_fetches;
  }
}

void TierRun::send_fetches() {
  if (visit_keys(&TierRun::send_fetches, [this](std::size_t key) {
        KeyState& state = states_[key];
        state.is_fetched = !is_shared(key) && !reply(status_slot(key)).bytes().starts_with(":1");
        if (state.is_fetched) {
          state.fetched_at = setup().loop.now();
          fetch(key);
        }
      })) {
    next_ = &TierRun::on_fetched;
  }
}

void TierRun::on_fetched() {
  if (visit_keys(&TierRun::on_fetched, [this](std::size_t key) {
        if (states_[key].is_fetched) {
          fetch_more(key);
        }
      })) {
    next_ = &TierRun::send_fills;
  }
}

void TierRun::send_fills() {
  // A write follows its own fill on the same connections, and would wait for itself.
  const bool marks = !keys().has_written() && !is_move() && lag_mark() == nullptr;
  if (marks) {
    lag_mark() = fill_mark_;
  }
  const bool is_last_part = visit_keys(&TierRun::send_fills, [this](std::size_t key) {
    if (states_[key].is_fetched) {
      fill_if_allowed(key);
    }
  });
  if (marks) {
    lag_mark().reset();
  }
  if (!is_last_part) {
    return;
  }
  // A write may have moved the key to the front after the miss there. The front is then read again.
  const bool may_have_moved =
      is_front_owner() && !reply(value_slot(0)).is_hit() && !states_[0].gate.is_undisturbed();
  if (plan_.is_plain && !is_answered() && !may_have_moved) {
    answer_from(value_slot(0));
  }
  next_ = &TierRun::on_filled;
}

void TierRun::fill_if_allowed(std::size_t key) {
  const Found found = found_in_back(key);
  const bool caches_miss = found == Found::Nothing && options().miss_ttl && plan_.reads_front;
  if (found == Found::Error) {
    failed_key_ = key;
  } else if ((found == Found::Item || caches_miss) && states_[key].gate.try_begin_fill()) {
    fill(key, is_answered());  // Only the refresh of a cached miss has answered by now.
  } else if (found == Found::Item) {
    has_conflict_ = true;
  }
}

bool TierRun::end_fill(std::size_t key) {
  FillGate& gate = states_[key].gate;
  if (fill_mark_.use_count() == 1 || !gate.has_fill()) [[likely]] {
    return gate.end_fill();
  }
  lagging_fills_.push_back(std::exchange(gate, FillGate(keys().hash(key), tiers_.tier())));
  lags_since_ = setup().loop.now();
  return true;
}

/// Another client's write reaches a replica on another connection, where it could overtake the
/// fill.
void TierRun::end_lagging_fills() {
  end_hold();
  if (fill_mark_.use_count() != 1 && setup().loop.now() - lags_since_ < kFillLagMax) {
    sleep(kFillPollInterval);
    next_ = &TierRun::end_lagging_fills;
    return;
  }
  for (FillGate& gate : lagging_fills_) {
    gate.end_fill();
  }
  lagging_fills_.clear();
  if (fill_mark_.use_count() != 1) {
    fill_mark_ = std::make_shared<const bool>();
  }
}

void TierRun::on_filled() {
  bool is_in_both = false;
  for (std::size_t key = 0; key < states_.size(); ++key) {
    const request::RouteReply& status = reply(status_slot(key));
    const bool has_filled = end_fill(key);
    const bool was_there = is_refused_as_present(status.bytes());
    if (has_filled && !status.is_ok() && !was_there) {
      failed_key_ = key;
    }
    is_in_both = has_filled ? was_there : !states_[key].is_fetched && !is_shared(key);
  }
  if (is_answered()) {
    return;
  }
  // A delete needs the copy for its reply. It waits for other writes, but outlasts a failure.
  const bool awaits_writes = has_conflict_ && keys().has_written() && tries_ + 1 < kCopyTriesMax;
  if (is_move() && is_in_both && tiers_.keeps_two_values()) {
    ask_type();
    next_ = &TierRun::read_both_values;
  } else if (plan_.copying == Copying::Tried && awaits_writes) {
    try_again();
  } else if (plan_.copying != Copying::Required || (!failed_key_ && !has_conflict_)) {
    next_ = &TierRun::begin_writes;
  } else if (failed_key_ && plan_.reads_front && (asked().is_redis() || plan_.falls_back) &&
             states_.size() == 1) {
    forward(kBack, kMainSlot);
    next_ = &TierRun::on_fallen_back;
  } else if (failed_key_) {
    answer_error(options().moves ? "the resize cannot copy the key to its new server"
                                 : "cannot copy the key from the route's second cache",
                 &reply(status_slot(*failed_key_)), call::not_sent(call::FailureKind::Rejected));
  } else {
    try_again();
  }
}

void TierRun::try_again() {
  if (++tries_ == kCopyTriesMax) {
    answer_error("concurrent writes keep the key from being copied; try again", nullptr,
                 call::not_sent(call::FailureKind::Overload));
  } else {
    sleep(tries_ * kFillPollInterval);
    next_ = &TierRun::attempt;
  }
}

void TierRun::read_both_values() {
  read_value(kFront, dump_slot(0));
  read_value(kBack, value_slot(0));
  next_ = &TierRun::compare_values;
}

void TierRun::compare_values() {
  const request::RouteReply& front = reply(dump_slot(0));
  const request::RouteReply& back = reply(value_slot(0));
  const bool is_read = back.is_ok() && (front.is_ok() || front.bytes().starts_with("-WRONGTYPE"));
  if (is_read && has_same_value(front, back)) {
    next_ = &TierRun::begin_writes;
  } else if (!states_[0].gate.is_undisturbed()) {
    try_again();  // A client's write has reached one child, and is on its way to the other.
  } else if (is_read) {
    answer_error(kTwoValuesError, nullptr, call::not_sent(call::FailureKind::Rejected));
  } else {
    answer_error("cannot compare the key's values on its old and its new server",
                 back.is_ok() ? &front : &back, call::not_sent(call::FailureKind::Rejected));
  }
}

void TierRun::begin_writes() {
  for (std::size_t key = 0; key < states_.size(); ++key) {
    if (is_written(key)) {
      states_[key].gate.begin_write();
    }
  }
  next_ = &TierRun::send_to_owner;
}

void TierRun::send_to_owner() {
  for (std::size_t key = 0; key < states_.size(); ++key) {
    if (is_written(key) && states_[key].gate.is_filling()) {
      sleep(kFillPollInterval);
      next_ = &TierRun::send_to_owner;
      return;
    }
  }
  // A failover of the owner would put the write on the server from which the key is then deleted.
  skips_standbys_ = keys().has_written() &&
                    std::ranges::count(states_, Overlap::OwnerStandby, &KeyState::overlap) != 0;
  forward(skips_standbys_ ? TierRoute::kUsualOwner : tiers_.owner(), kMainSlot);
  // This is the only request for keys that have one server, and the owner keeps its order.
  const auto is_whole = [](const KeyState& state) { return state.overlap == Overlap::Whole; };
  if (options().moves && std::ranges::all_of(states_, is_whole)) {
    end_hold();
  }
  next_ = &TierRun::invalidate;
}

void TierRun::invalidate() {
  // An ejection or a new address may have given both children one server since the start.
  if (next_key_ == 0 && (keys().has_written() || is_move()) && !compare_children()) {
    next_ = &TierRun::invalidate;
    return;
  }
  // A refused Redis write has changed nothing, and the back may have the only item. memcached
  // drops the old item when it cannot store a new one.
  const request::RouteReply& outcome = reply(kMainSlot);
  const bool keeps_back = asked().is_redis() && is_front_owner() &&
                          plan_.copying != Copying::Required && !outcome.is_ok() &&
                          !outcome.failure().may_have_run;
  const auto erase_other = [&](std::size_t key) {
    reply(status_slot(key)).reset();
    if (!is_written(key) || !options().invalidates || keeps_back) {
      return;
    }
    if (states_[key].overlap == Overlap::None) {
      erase(is_front_owner() ? kBack : kFront, key);
    } else if (states_[key].overlap == Overlap::OwnerStandby && !skips_standbys_) {
      states_[key].overlap = Overlap::Partial;  // The write may have reached the shared server.
    } else if (states_[key].overlap == Overlap::Standby ||
               states_[key].overlap == Overlap::OwnerStandby) {
      erase(TierRoute::kUsualOther, key);
    }
  };
  if (visit_keys(&TierRun::invalidate, erase_other)) {
    next_ = &TierRun::on_done;
  }
}

void TierRun::on_done() {
  const request::RouteReply* failed = nullptr;
  for (std::size_t key = 0; key < states_.size(); ++key) {
    if (is_written(key)) {
      states_[key].gate.end_write();
      const request::RouteReply& status = reply(status_slot(key));
      failed = status.is_complete() && !status.is_ok() ? &status : failed;
    }
  }
  if ((failed != nullptr || !overlap_error().empty()) && reply(kMainSlot).is_ok()) {
    answer_error(options().moves
                     ? "the write has run, but the resize cannot delete the key on its old server"
                     : "the write has run, but the route's other cache may keep the old value",
                 failed, call::outcome_unknown(call::FailureKind::Rejected));
  } else {
    answer_from(kMainSlot);
  }
}

}  // namespace kvferry::route

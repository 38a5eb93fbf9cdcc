#include "proxy/backend/server_watch.h"

#include <algorithm>

namespace kvferry::backend {

using base::Millis;
using base::SteadyTime;

ServerWatch::Change ServerWatch::on_failures(SteadyTime now) noexcept {
  return state_ == State::In ? fall(now) : Change::None;
}

ServerWatch::Change ServerWatch::fall(SteadyTime now) noexcept {
  const bool is_soon = out_time_.count() != 0 && now - since_ < out_time_;
  const Millis most = std::max(rules_.out, kOutMax);
  out_time_ = is_soon ? std::min(out_time_ * 2, most) : rules_.out;
  state_ = State::Out;
  since_ = checked_at_ = now;
  out_until_ = now + out_time_;
  in_a_row_ = 0;
  return Change::Fallen;
}

ServerWatch::Change ServerWatch::on_checked(bool is_well, SteadyTime now, bool may_fall) noexcept {
  checked_at_ = now;
  if (state_ == State::In) {
    in_a_row_ = is_well ? 0 : in_a_row_ + 1;
    return may_fall && in_a_row_ >= rules_.fall ? fall(now) : Change::None;
  }
  if (!is_well) {
    in_a_row_ = 0;
    state_ = State::Out;  // It must pass `rise` checks again before it is Held.
    return Change::None;
  }
  ++in_a_row_;
  // Without periodic checks one pass suffices, because each check follows a whole ejection time.
  const std::uint32_t rise = rules_.interval.count() == 0 ? 1 : rules_.rise;
  if (state_ == State::Out && in_a_row_ >= rise && now >= out_until_) {
    state_ = State::Held;
    since_ = now;
  }
  return state_ == State::Held && now - since_ >= rules_.hold ? Change::Ready : Change::None;
}

void ServerWatch::on_moved(SteadyTime now) noexcept {
  state_ = State::Out;
  out_until_ = now;
  in_a_row_ = 0;
}

void ServerWatch::on_returned(SteadyTime now) noexcept {
  state_ = State::In;
  since_ = now;
  in_a_row_ = 0;
}

std::optional<SteadyTime> ServerWatch::next_check(SteadyTime now) const noexcept {
  const bool has_interval = rules_.interval.count() != 0;
  if (state_ == State::In && !has_interval) {
    return std::nullopt;
  }
  const SteadyTime held_until = since_ + rules_.hold;
  if (state_ == State::Held && checked_at_ < held_until) {
    const Millis wait = has_interval ? std::min(rules_.interval, kHeldInterval) : kHeldInterval;
    return std::max(now, std::min(checked_at_ + wait, held_until));
  }
  if (state_ != State::In && rules_.out_interval.count() != 0) {
    return std::max(now, checked_at_ + rules_.out_interval);
  }
  return std::max(now, checked_at_ + (has_interval ? rules_.interval : out_time_));
}

}  // namespace kvferry::backend

#include "proxy/front/session_port.h"

#include <algorithm>
#include <utility>

namespace kvferry::front {
namespace {

/// A connection's limit lies up to this far below the maximum age.
constexpr std::uint64_t kAgeJitterPermilleMax = 200;

}  // namespace

SessionPort::SessionPort(SessionHost& host, net::StreamPtr stream, const PeerAddress& peer,
                         call::ClientId client_id, net::Task::Callback resume)
    : host_(host),
      stream_(std::move(stream)),
      task_(resume),
      peer_(peer),
      client_id_(client_id),
      listed_(stream_->fd(), host.loop().now()),
      opened_at_(host.loop().now()),
      has_met_credentials_(host.options().credentials != nullptr) {}

void SessionPort::unhold(Hold reason) {
  if ((holds_ & reason) == 0) {
    return;
  }
  holds_ = static_cast<std::uint8_t>(holds_ & ~reason);
  if ((holds_ & ~kTakeover) == 0 && is_open()) {
    host_.loop().defer(task_);
  }
}

bool SessionPort::hold_if_outstanding() {
  if (replies_.empty()) {
    return false;
  }
  hold(kBarrier);
  return true;
}

void SessionPort::stop_input(Framing framing) {
  has_lost_framing_ = has_lost_framing_ || framing == Framing::Lost;
  phase_ = Phase::Ending;
}

void SessionPort::await_login(base::Millis timeout) {
  if (login_timer_ == nullptr && timeout.count() != 0) {
    host_.arm<&SessionPort::on_login_late>(login_timer_, this, timeout);
  }
}

void SessionPort::on_login_late() {
  host_.stats().logins_late.add(1);
  abort("idle_timeout");
}

void SessionPort::answer_with(std::string_view bytes, memcache::ReplyCode code) {
  host_.stats().replies[static_cast<std::size_t>(code)].add(1);
  replies_.add_answer(bytes);
}

ReplyOwner::Input SessionPort::input() const {
  return {.is_open = phase_ == Phase::Open,
          .has_unparsed_bytes = !carry_.empty(),
          .waits_for_room = (holds_ & kOutput) != 0,
          .is_draining = is_draining_};
}

void SessionPort::on_reply_paused(call::Call& call) {
  if (call.is_half_done) {
    hold(kBarrier);
  }
}

void SessionPort::on_stalled() {
  host_.stats().clients_stalled.add(1);
  abort();
}

bool SessionPort::is_past_max_age() const {
  // Fibonacci hashing spreads consecutive ids evenly.
  const std::uint64_t fraction = (std::uint64_t{client_id_} * 0x9e3779b97f4a7c15U) >> 32;
  const auto jitter_permille = static_cast<std::int64_t>((fraction * kAgeJitterPermilleMax) >> 32);
  const base::Millis limit = host_.options().max_age * (1000 - jitter_permille) / 1000;
  return host_.loop().now() - std::max(opened_at_, host_.ages_from()) >= limit;
}

}  // namespace kvferry::front

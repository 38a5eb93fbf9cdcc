// Link: what its two timers are for.
//
//   timer_            Down: the next attempt. Connecting: connect_timeout. Up, while the front call
//                     is paused: the notice that others wait behind it.
//   deadline_timer_   The front call has waited for as long as it may, or the backend has owed a
//                     reply for stall_timeout.
#include <algorithm>
#include <cerrno>
#include <utility>

#include "core/base/check.h"
#include "proxy/backend/link.h"
#include "proxy/backend/unanswered_requests.h"

namespace kvferry::backend {

using base::Millis;
using call::Call;

void Link::on_timer() {
  switch (phase()) {
    case Phase::Down:
      if (dialer_.refusal() == GreetingRefusal::NotInSync && !dialer_.awaits_turn()) {
        // End the back-off, because the server may have become a primary. The link reconnects only
        // when a call needs it.
        dialer_.end_backoff();
      } else if (!is_retired_ && host_.wants_reconnect()) {
        connect();
      } else if (dialer_.awaits_turn()) {
        shut(FailureKind::Draining);  // The backend was taken out of use meanwhile.
      }
      return;
    case Phase::Connecting:
      fail(Failure{.kind = FailureKind::ConnectTimeout, .error = ETIMEDOUT, .may_have_run = false});
      return;
    case Phase::Idle:
    case Phase::Up:
      if (is_paused()) {
        on_stalled();
      }
      return;
  }
}

/// Returns how long the front call may wait, or 0 for no limit. Even without a pool timeout, an
/// upload that the backend stops reading has a limit, because other calls wait for this connection.
Millis Link::call_time_max() const {
  if (!is_connected()) {
    return limits_.queue;
  }
  if (limits_.reply.count() == 0 && upload_ != nullptr && is_upload_paused_) {
    return host_.options().body_timeout;
  }
  return limits_.reply;
}

/// Returns how long the backend has owed its oldest reply. That is at most the connection's age,
/// because a call may have been queued before it.
Millis Link::debt_age() const {
  const bool is_late = late_ != nullptr && !late_->empty();
  if (!is_late && calls_.empty()) {
    return Millis(0);
  }
  const auto here = std::chrono::duration_cast<Millis>(loop_.now() - dialer_.connected_at());
  return std::min(age(is_late ? late_->front().sent_at_ms : calls_.front()->sent_at_ms), here);
}

void Link::arm_deadline() {
  const Millis time_max = call_time_max();
  const bool is_owed = is_connected() && inflight_ != 0 && use_ == Use::Shared;
  Millis left = Millis::max();
  if (!calls_.empty() && time_max.count() != 0) {
    left = time_max - age(calls_.front()->sent_at_ms);
  }
  if (is_owed && limits_.stall.count() != 0) {
    left = std::min(left, limits_.stall - debt_age());
  }
  if (left == Millis::max()) {
    return;
  }
  if (time_max.count() != 0) {
    // Fire within `time_max`, because a call that arrives meanwhile does not rearm the timer.
    left = std::min(left, time_max);
  }
  loop_.timers().arm(deadline_timer_, loop_.now() + std::max(left, Millis(0)));
}

void Link::on_deadline() {
  if (is_paused()) {
    return;  // The client causes this delay. The timer is rearmed when the reply resumes.
  }
  if (use_ == Use::Pinned) {
    expire_front();
  } else if (!is_connected()) {
    expire_unsent();
  } else if (use_ == Use::Exclusive) {
    expire_front();
  } else {
    expire_replies();
  }
}

void Link::note_timeouts(Millis limit) {
  if (limit.count() == 0 || !host_.notes_failed_requests()) {
    return;
  }
  UnansweredRequests requests(*this);
  for (const Call* call = requests.next(); call != nullptr && age(call->sent_at_ms) >= limit;
       call = requests.next()) {
    host_.on_request_failed(*call, requests.copy(), {.kind = FailureKind::Timeout});
  }
}

/// Fails the calls that have timed out while waiting for a connection.
void Link::expire_unsent() {
  const bool had_calls = !calls_.empty();
  note_timeouts(limits_.queue);
  while (!is_connected() && !calls_.empty() && limits_.queue.count() != 0 &&
         age(calls_.front()->sent_at_ms) >= limits_.queue) {
    Call& call = *calls_.pop_front();
    // On an exclusive link, also drop the part of the value that has arrived.
    held_.consume(use_ == Use::Exclusive ? held_.size() : call.written_to - answered_to_);
    answered_to_ = call.written_to;
    --inflight_;
    CallFifo late;
    late.push_back(call);
    answer_lost(late, Failure{.kind = FailureKind::Timeout, .error = ETIMEDOUT}, 0, false);
  }
  if (had_calls && calls_.empty()) {
    host_.on_link_empty(*this);
  }
  arm_deadline();
}

/// Closes the connection if the front call has timed out.
void Link::expire_front() {
  const Millis time_max = call_time_max();
  const Call* const head = calls_.front();
  if (time_max.count() == 0 || head == nullptr) {
    return;  // Armed again by the next commit().
  }
  if (head == upload_ && !is_upload_paused_) {
    // The backend is waiting for the client's next bytes, so this delay is not its fault.
    loop_.timers().arm(deadline_timer_, loop_.now() + time_max);
  } else if (age(head->sent_at_ms) >= time_max) {
    fail(Failure{.kind = FailureKind::Timeout, .error = ETIMEDOUT, .may_have_run = true});
  } else {
    arm_deadline();
  }
}

void Link::expire_replies() {
  if (limits_.stall.count() != 0 && inflight_ != 0 && debt_age() >= limits_.stall) {
    fail(Failure{.kind = FailureKind::Closed, .error = ETIMEDOUT, .may_have_run = true});
    return;
  }
  const auto is_late = [this] {
    return phase() == Phase::Up && !calls_.empty() && limits_.reply.count() != 0 &&
           age(calls_.front()->sent_at_ms) >= limits_.reply;
  };
  if (is_late()) {
    note_lateness();
    note_timeouts(limits_.reply);
  }
  while (is_late()) {
    give_up(*calls_.front());
  }
  if (calls_.empty()) {
    if (is_retired_) {
      close_stream();
    }
    host_.on_link_empty(*this);
  }
  arm_deadline();
}

/// Reports a silent backend to the host once per `timeout`, as if a new call had timed out each
/// time.
void Link::note_lateness() {
  if (loop_.now() - late_since_ >= limits_.reply) {
    late_since_ = loop_.now();
    owes_word_ = true;
    host_.on_link_failed(
        *this, Failure{.kind = FailureKind::Timeout, .error = ETIMEDOUT, .may_have_run = true});
  }
}

/// Answers the front call, which has waited for too long. Its reply is dropped when it comes.
void Link::give_up(Call& call) {
  if (late_ == nullptr) {
    late_ = std::make_unique<LateReplies>();
  }
  late_->add({.command = call.command,
              .kind = call.reply_kind,
              .sent_at_ms = call.sent_at_ms,
              .count = call.reply_count});
  obstacles_ |= kLate;
  const bool is_reply_cut = std::exchange(is_passed_on_, false) && is_in_reply_;
  is_discarding_ = false;
  calls_.pop_front();
  answered_to_ = call.written_to;
  CallFifo late;
  late.push_back(call);
  answer_lost(late, Failure{.kind = FailureKind::Timeout, .error = ETIMEDOUT}, call.written_to,
              is_reply_cut);
}

}  // namespace kvferry::backend

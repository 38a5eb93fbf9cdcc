#include "proxy/backend/link/link_deadlines.h"

#include <algorithm>
#include <cerrno>

#include "proxy/backend/link/lost_calls.h"
#include "proxy/backend/link/unanswered_requests.h"

namespace kvferry::backend {

using base::Millis;
using call::Call;

/// Returns how long the front call may wait, or 0 for no limit. Even without a pool timeout, an
/// upload that the backend stops reading has a limit, because other calls wait for this connection.
Millis LinkDeadlines::call_time_max() const {
  if (!link_.dialer.is_connected()) {
    return link_.limits.queue;
  }
  if (link_.limits.reply.count() == 0 && link_.upload != nullptr && link_.is_upload_paused) {
    return link_.host.options().body_timeout;
  }
  return link_.limits.reply;
}

/// Returns how long the backend has owed its oldest reply. That is at most the connection's age,
/// because a call may have been queued before it.
Millis LinkDeadlines::oldest_reply_wait() const {
  const bool is_late = link_.has_late_replies();
  if (!is_late && link_.calls.empty()) {
    return Millis(0);
  }
  const auto here =
      std::chrono::duration_cast<Millis>(link_.loop.now() - link_.dialer.connected_at());
  return std::min(age_of(link_.loop, is_late ? link_.late->front().sent_at_ms
                                             : link_.calls.front()->sent_at_ms),
                  here);
}

void LinkDeadlines::arm() {
  const Millis time_max = call_time_max();
  const bool is_owed =
      link_.dialer.is_connected() && link_.inflight != 0 && link_.use == LinkState::Use::Shared;
  Millis left = Millis::max();
  if (!link_.calls.empty() && time_max.count() != 0) {
    left = time_max - link_.age(*link_.calls.front());
  }
  if (is_owed && link_.limits.stall.count() != 0) {
    left = std::min(left, link_.limits.stall - oldest_reply_wait());
  }
  if (left == Millis::max()) {
    return;
  }
  if (time_max.count() != 0) {
    // Fire within `time_max`, because a call that arrives meanwhile does not rearm the timer.
    left = std::min(left, time_max);
  }
  link_.loop.timers().arm(timer_, link_.loop.now() + std::max(left, Millis(0)));
}

void LinkDeadlines::on_timer() {
  if (link_.is_paused()) {
    return;  // The client causes this delay. The timer is rearmed when the reply resumes.
  }
  if (link_.use == LinkState::Use::Pinned) {
    expire_front();
  } else if (!link_.dialer.is_connected()) {
    expire_unsent();
  } else if (link_.use == LinkState::Use::Exclusive) {
    expire_front();
  } else {
    expire_replies();
  }
}

void LinkDeadlines::note_timeouts(Millis limit) {
  if (limit.count() == 0 || !link_.host.notes_failed_requests()) {
    return;
  }
  UnansweredRequests requests(link_);
  for (const Call* call = requests.next(); call != nullptr && link_.age(*call) >= limit;
       call = requests.next()) {
    link_.host.on_request_failed(*call, requests.copy(), {.kind = FailureKind::Timeout});
  }
}

/// Fails the calls that have timed out while waiting for a connection.
void LinkDeadlines::expire_unsent() {
  const bool had_calls = !link_.calls.empty();
  note_timeouts(link_.limits.queue);
  while (!link_.dialer.is_connected() && !link_.calls.empty() && link_.limits.queue.count() != 0 &&
         link_.age(*link_.calls.front()) >= link_.limits.queue) {
    Call& call = *link_.calls.pop_front();
    // On an exclusive link, also drop the part of the value that has arrived.
    link_.held.consume(link_.use == LinkState::Use::Exclusive
                           ? link_.held.size()
                           : call.written_to - link_.answered_to);
    link_.answered_to = call.written_to;
    --link_.inflight;
    CallFifo late;
    late.push_back(call);
    answer_lost(link_, late, Failure{.kind = FailureKind::Timeout, .error = ETIMEDOUT}, 0, false);
  }
  if (had_calls && link_.calls.empty()) {
    connection_.report_empty();
  }
  arm();
}

/// Closes the connection if the front call has timed out.
void LinkDeadlines::expire_front() {
  const Millis time_max = call_time_max();
  const Call* const head = link_.calls.front();
  if (time_max.count() == 0 || head == nullptr) {
    return;  // Armed again by the next commit().
  }
  if (head == link_.upload && !link_.is_upload_paused) {
    // The backend is waiting for the client's next bytes, so this delay is not its fault.
    link_.loop.timers().arm(timer_, link_.loop.now() + time_max);
  } else if (link_.age(*head) >= time_max) {
    connection_.fail(
        Failure{.kind = FailureKind::Timeout, .error = ETIMEDOUT, .may_have_run = true});
  } else {
    arm();
  }
}

void LinkDeadlines::expire_replies() {
  if (link_.limits.stall.count() != 0 && link_.inflight != 0 &&
      oldest_reply_wait() >= link_.limits.stall) {
    connection_.fail(
        Failure{.kind = FailureKind::Closed, .error = ETIMEDOUT, .may_have_run = true});
    return;
  }
  const auto is_late = [this] {
    return link_.dialer.is_up() && !link_.calls.empty() && link_.limits.reply.count() != 0 &&
           link_.age(*link_.calls.front()) >= link_.limits.reply;
  };
  if (is_late()) {
    note_lateness();
    note_timeouts(link_.limits.reply);
  }
  while (is_late()) {
    give_up(*link_.calls.front());
  }
  if (link_.calls.empty()) {
    if (link_.is_retired) {
      connection_.close_stream();
    }
    connection_.report_empty();
  }
  arm();
}

/// Reports a silent backend to the host once per `timeout`, as if a new call had timed out each
/// time.
void LinkDeadlines::note_lateness() {
  if (link_.loop.now() - late_since_ >= link_.limits.reply) {
    late_since_ = link_.loop.now();
    connection_.doubt_server(
        {.kind = FailureKind::Timeout, .error = ETIMEDOUT, .may_have_run = true}, false);
  }
}

/// Answers the front call, which has waited for too long. Its reply is dropped when it comes.
void LinkDeadlines::give_up(Call& call) {
  if (link_.late == nullptr) {
    link_.late = std::make_unique<LateReplies>();
  }
  link_.late->add({.command = call.command,
                   .kind = call.reply_kind,
                   .sent_at_ms = call.sent_at_ms,
                   .count = call.reply_count});
  const bool is_reply_cut = link_.reply == LinkState::Reply::PassedOn;
  link_.reply = std::min(link_.reply, LinkState::Reply::Begun);
  link_.is_discarding = false;
  link_.calls.pop_front();
  link_.answered_to = call.written_to;
  CallFifo late;
  late.push_back(call);
  answer_lost(link_, late, Failure{.kind = FailureKind::Timeout, .error = ETIMEDOUT},
              call.written_to, is_reply_cut);
}

}  // namespace kvferry::backend

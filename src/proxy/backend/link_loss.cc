// Link: what happens to calls when a connection, or an attempt to connect, has failed.
//
//   never sent          -> waits for the next connection, if one can be expected in time
//   sent, may repeat    -> is resent on it (retries, retry_reads, retry_writes)
//   everything else     -> fails, and the failure reports whether the request may have run
//
// The surviving calls keep their order. A read is not repeated if its session has sent a write
// after it, because the read would then see that write's result.
#include <algorithm>
#include <array>
#include <cerrno>
#include <string>
#include <unordered_map>
#include <utility>

#include "core/base/check.h"
#include "proxy/backend/link.h"
#include "proxy/backend/sent_requests.h"
#include "proxy/backend/unanswered_requests.h"

namespace kvferry::backend {

using call::Call;
using call::ReplyPart;
using memcache::ReplyCode;

namespace {

/// Copies the requests of a failing link for a host that wants to know which of them are lost.
class FailingRequests {
 public:
  FailingRequests(Link& link, LinkHost& host) : host_(host) {
    if (host.notes_failed_requests()) {
      UnansweredRequests requests(link);
      while (const Call* const call = requests.next()) {
        requests_.emplace(call, requests.copy());
      }
    }
  }

  /// `front` and the calls that are queued behind it are about to fail.
  void report(const Call* front, const Failure& failure) const {
    for (const Call* call = front; call != nullptr; call = call->next_at_target) {
      if (const auto found = requests_.find(call); found != requests_.end()) {
        host_.on_request_failed(*call, found->second, failure);
      }
    }
  }

 private:
  LinkHost& host_;
  std::unordered_map<const Call*, std::string> requests_;
};

}  // namespace

void Link::fail(const Failure& failure, bool is_front_damaged) {
  // A rejected login is the server's failure, whereas a failed check only shows a stale connection.
  const bool is_rejected = resp_ == nullptr && is_lockout(failure.refusal);
  const bool was_checking = dialer_.is_checking() && !is_rejected;
  const bool was_usable = was_checking || (is_connected() && has_lasted() && !is_rejected);
  if (is_rejected) {
    dialer_.require_login_check();
  }
  const bool is_reply_cut = is_passed_on_ && is_in_reply_;
  dialer_.on_failed(failure);
  const FailingRequests failing(*this, host_);
  Remains remains = take_remains();
  const std::uint64_t begin = answered_to_;
  const std::uint64_t sent_to = remains.is_known ? begin + remains.sent.size() : written_;
  close_stream();
  const bool is_ours = failure.kind != FailureKind::Draining && !is_retired_;
  if (is_ours && failure.error != ETIMEDOUT && failure.error != ECONNRESET) {
    stats_.links_failed.add(1);
  }
  if (is_ours && was_usable) {
    host_.on_link_lost(*this);
  } else if (is_ours) {
    loop_.timers().arm(timer_,
                       loop_.now() + dialer_.back_off(host_.awaits_return(), host_.random()));
  }
  if (is_ours && !was_checking) {
    host_.on_link_failed(*this, failure);
  }
  // Take the calls out first, because failing them may queue new ones for this link's next
  // connection.
  CallFifo lost = std::exchange(calls_, CallFifo{});
  const bool had_calls = !lost.empty();
  inflight_ = 0;
  written_ = answered_to_ = 0;
  // Calls do not wait for a server that rejects the login, or for a replica's full sync.
  const bool is_declined =
      is_lockout(failure.refusal) || failure.refusal == GreetingRefusal::NotInSync;
  const bool has_future = is_ours && remains.is_known && !is_declined && host_.wants_reconnect() &&
                          (!dialer_.backoff().is_failing() || host_.awaits_return());
  if (has_future && had_calls) {
    keep_calls(lost, remains, begin, is_reply_cut || is_front_damaged);
    if (!calls_.empty()) {
      preconnect();
      arm_deadline();
    }
  }
  failing.report(lost.front(), failure);
  answer_lost(lost, failure, sent_to, is_reply_cut);
  if (had_calls && calls_.empty()) {
    host_.on_link_empty(*this);
  }
}

void Link::stop_sending() {
  is_retired_ = true;
  // Bytes that io_uring or TLS has taken from the output cannot be recalled, so they count as sent.
  const std::uint64_t sent_to = written_ - output_->size();
  bool is_between_requests = sent_to == answered_to_;
  for (const Call* call = calls_.front(); call != nullptr; call = call->next_at_target) {
    is_between_requests = is_between_requests || call->written_to == sent_to;
  }
  if (!is_connected() || upload_ != nullptr || !is_between_requests || is_holding()) {
    shut(FailureKind::Draining);
    return;
  }
  stream_->output().clear();
  written_ = sent_to;
  CallFifo calls = std::exchange(calls_, CallFifo{});
  CallFifo unsent;
  while (Call* call = calls.pop_front()) {
    const bool is_sent = call->written_to <= sent_to;
    (is_sent ? calls_ : unsent).push_back(*call);
    inflight_ -= is_sent ? 0 : 1;
    if (is_sent) {
      call->repeats = kNeverAgain;  // ask_elsewhere() would send it to this server again.
    }
  }
  retire();
  answer_lost(unsent, Failure{.kind = FailureKind::Draining}, sent_to, false);
}

Link::Remains Link::take_remains() {
  Remains remains;
  if (!is_connected()) {
    remains.unsent = std::exchange(held_, base::ByteChain{});
    remains.is_known = true;
    return remains;
  }
  if (use_ != Use::Shared || calls_.empty()) {
    // An exclusive link cannot resend its streamed request, and a pinned link never reconnects.
    return remains;
  }
  stream_->take_back(remains.unsent);
  remains.unsent.splice(loop_.blocks(), held_);
  const std::uint64_t answered = answered_to_ - kept_from_;
  remains.is_known =
      kept_from_ + kept_.size() + remains.unsent.size() == written_ && answered <= kept_.size();
  if (remains.is_known) {
    kept_.consume(answered);
    remains.sent = take_all(kept_);
  }
  return remains;
}

/// Requeues those of `calls` that can use the next connection, and leaves the others in `calls`.
/// `begin` is the offset of the first request.
void Link::keep_calls(CallFifo& calls, Remains& remains, std::uint64_t begin,
                      bool is_front_spoilt) {
  const SentRequests requests(host_.options().protocol, calls.front(), begin, remains.sent);
  std::string_view sent = remains.sent;
  CallFifo lost;
  for (std::size_t number = 0; Call* call = calls.pop_front(); ++number) {
    const std::uint64_t size = call->written_to - std::exchange(begin, call->written_to);
    if (number == 0 && requests.size() == 0 && (is_front_spoilt || call->repeats == kNeverAgain)) {
      // Fail a call of several requests whose first replies arrived before its last request was
      // sent. The next connection would return more replies than the call still expects.
      remains.unsent.consume(size - std::exchange(sent, {}).size());
      lost.push_back(*call);
      continue;
    }
    if (number >= requests.size()) {
      // The request was not sent completely, so it has not run.
      held_.append(loop_.blocks(), std::exchange(sent, {}));
      held_.splice(loop_.blocks(), remains.unsent);
      queue_again(*call, size);
      continue;
    }
    const std::string_view request = sent.substr(0, size);
    sent.remove_prefix(size);
    const bool is_spoilt = is_front_spoilt && number == 0;
    if (!is_spoilt && may_repeat(*call, requests.effect(number, call->origin.client))) {
      ++call->repeats;
      stats_.repeats.add(1);
      held_.append(loop_.blocks(), request);
      queue_again(*call, size);
    } else {
      lost.push_back(*call);
    }
  }
  calls = lost;
}

bool Link::may_repeat(const Call& call, base::Effect effect) {
  const PoolOptions& options = host_.options();
  const bool is_wanted =
      (effect == base::Effect::Read && options.retry_reads) ||
      (effect == base::Effect::IdempotentWrite && options.retry_writes == RetryWrites::Idempotent);
  const bool is_in_time = limits_.reply.count() == 0 || age(call.sent_at_ms) < limits_.reply;
  return is_wanted && is_in_time && call.repeats < options.retries && host_.may_repeat();
}

/// Queues `call` for its reply. Its request must be the last `bytes` of the output.
void Link::queue_again(Call& call, std::uint64_t bytes) {
  written_ += bytes;
  call.written_to = written_;
  call.source = this;
  calls_.push_back(call);
  ++inflight_;
}

/// Fails `calls`. Requests up to `sent_to` may have run. `is_reply_cut` means that a part of the
/// first call's reply has already been passed on.
void Link::answer_lost(CallFifo& calls, const Failure& failure, std::uint64_t sent_to,
                       bool is_reply_cut) {
  enum Progress : std::size_t { kNotSent, kSent, kSentBefore };
  std::array<std::string, 3> lines;  // The error line for each Progress, composed on first use.
  bool is_broken = is_reply_cut;
  while (Call* call = calls.pop_front()) {
    if (call == upload_) {
      std::exchange(upload_, nullptr)->body_sink = nullptr;
    }
    stats_.inflight.sub(1);
    stats_.failures[static_cast<std::size_t>(failure.kind)].add(1);
    const bool is_sent = is_broken || call->written_to <= sent_to;
    const Progress progress = is_sent ? kSent : call->repeats != 0 ? kSentBefore : kNotSent;
    Failure reported = failure;
    reported.may_have_run = progress != kNotSent;
    reported.kind = progress == kSentBefore ? FailureKind::Closed : failure.kind;
    std::string& line = lines.at(progress);
    if (line.empty()) {
      line = host_.failure_line(reported);
    }
    call->sink->on_reply(*call, ReplyPart{.bytes = is_broken ? std::string_view{} : line,
                                          .code = ReplyCode::ServerError,
                                          .is_first = !is_broken,
                                          .is_last = true,
                                          .is_broken = is_broken,
                                          .failure = reported.summary()});
    is_broken = false;
  }
}

}  // namespace kvferry::backend

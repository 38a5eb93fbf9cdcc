#include "proxy/backend/link/lost_calls.h"

#include <array>
#include <utility>

#include "proxy/backend/link/sent_requests.h"
#include "proxy/backend/link/unanswered_requests.h"

namespace kvferry::backend {

using call::Call;
using call::ReplyPart;
using memcache::ReplyCode;

LostCalls::LostCalls(LinkState& link)
    : link_(link),
      begin_(link.answered_to),
      sent_to_(link.written),
      is_reply_cut_(link.reply == LinkState::Reply::PassedOn) {
  if (link.host.notes_failed_requests()) {
    UnansweredRequests requests(link);
    while (const Call* const call = requests.next()) {
      requests_.emplace(call, requests.copy());
    }
  }
  take_bytes();
  sent_to_ = has_all_bytes_ ? begin_ + sent_.size() : sent_to_;
}

void LostCalls::take_bytes() {
  if (!link_.dialer.is_connected()) {
    unsent_ = std::exchange(link_.held, base::ByteChain{});
    has_all_bytes_ = true;
    return;
  }
  if (link_.use != LinkState::Use::Shared || link_.calls.empty()) {
    // An exclusive link cannot resend its streamed request, and a pinned link never reconnects.
    return;
  }
  link_.dialer.stream().take_back(unsent_);
  unsent_.splice(link_.loop.blocks(), link_.held);
  const std::uint64_t answered = link_.answered_to - link_.kept_from;
  has_all_bytes_ = link_.kept_from + link_.kept.size() + unsent_.size() == link_.written &&
                   answered <= link_.kept.size();
  if (has_all_bytes_) {
    link_.kept.consume(answered);
    sent_ = take_all(link_.kept);
  }
}

bool LostCalls::take_calls() {
  calls_ = std::exchange(link_.calls, CallFifo{});
  link_.inflight = 0;
  link_.written = link_.answered_to = 0;
  return !calls_.empty();
}

void LostCalls::retry(bool is_front_damaged) {
  if (!has_all_bytes_) {
    return;
  }
  const bool is_front_spoilt = is_front_damaged || is_reply_cut_;
  std::uint64_t begin = begin_;
  const SentRequests requests(link_.host.options().protocol, calls_.front(), begin, sent_);
  std::string_view sent = sent_;
  CallFifo lost;
  for (std::size_t number = 0; Call* call = calls_.pop_front(); ++number) {
    const std::uint64_t size = call->written_to - std::exchange(begin, call->written_to);
    if (number == 0 && requests.size() == 0 && (is_front_spoilt || call->repeats == kNeverAgain)) {
      // Fail a call of several requests whose first replies arrived before its last request was
      // sent. The next connection would return more replies than the call still expects.
      unsent_.consume(size - std::exchange(sent, {}).size());
      lost.push_back(*call);
      continue;
    }
    if (number >= requests.size()) {
      // The request was not sent completely, so it has not run.
      link_.held.append(link_.loop.blocks(), std::exchange(sent, {}));
      link_.held.splice(link_.loop.blocks(), unsent_);
      link_.written += size;
      link_.push(*call);
      continue;
    }
    const std::string_view request = sent.substr(0, size);
    sent.remove_prefix(size);
    const bool is_spoilt = is_front_spoilt && number == 0;
    if (!is_spoilt && may_repeat(*call, requests.effect(number, call->origin.client))) {
      ++call->repeats;
      link_.stats.repeats.add(1);
      link_.held.append(link_.loop.blocks(), request);
      link_.written += size;
      link_.push(*call);
    } else {
      lost.push_back(*call);
    }
  }
  calls_ = lost;
}

bool LostCalls::may_repeat(const Call& call, base::Effect effect) const {
  const PoolOptions& options = link_.host.options();
  const bool is_wanted =
      (effect == base::Effect::Read && options.retry_reads) ||
      (effect == base::Effect::IdempotentWrite && options.retry_writes == RetryWrites::Idempotent);
  const bool is_in_time = link_.limits.reply.count() == 0 || link_.age(call) < link_.limits.reply;
  return is_wanted && is_in_time && call.repeats < options.retries && link_.host.may_repeat();
}

void LostCalls::fail(const Failure& failure) {
  for (const Call* call = calls_.front(); call != nullptr; call = call->next_at_target) {
    if (const auto found = requests_.find(call); found != requests_.end()) {
      link_.host.on_request_failed(*call, found->second, failure);
    }
  }
  answer_lost(link_, calls_, failure, sent_to_, is_reply_cut_);
}

void answer_lost(LinkState& link, CallFifo& calls, const Failure& failure, std::uint64_t sent_to,
                 bool is_reply_cut) {
  enum Progress : std::size_t { kNotSent, kSent, kSentBefore };
  std::array<std::string, 3> lines;  // The error line for each Progress, composed on first use.
  bool is_broken = is_reply_cut;
  while (Call* call = calls.pop_front()) {
    if (call == link.upload) {
      std::exchange(link.upload, nullptr)->body_sink = nullptr;
    }
    link.stats.inflight.sub(1);
    link.stats.failures[static_cast<std::size_t>(failure.kind)].add(1);
    const bool is_sent = is_broken || call->written_to <= sent_to;
    const Progress progress = is_sent ? kSent : call->repeats != 0 ? kSentBefore : kNotSent;
    Failure reported = failure;
    reported.may_have_run = progress != kNotSent;
    reported.kind = progress == kSentBefore ? FailureKind::Closed : failure.kind;
    std::string& line = lines.at(progress);
    if (line.empty()) {
      line = link.host.failure_line(reported);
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

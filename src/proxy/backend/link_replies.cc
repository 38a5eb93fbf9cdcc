// Link: from received bytes to the calls that they answer.
#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "core/base/prefetch.h"
#include "proxy/backend/link.h"

namespace kvferry::backend {

using call::Call;
using call::Flow;
using call::ReplyPart;
using memcache::ReplyChunk;
using memcache::ReplyCode;
using memcache::ReplyKind;

void Link::on_data(std::string_view bytes) {
  stats_.bytes_received.add(bytes.size());
  is_delivering_ = true;
  carry_.feed(loop_.blocks(), bytes, [this](std::string_view view) { return deliver(view); });
  after_delivery();
  if (calls_.empty()) {
    host_.on_link_empty(*this);
  }
}

void Link::after_delivery() {
  is_delivering_ = false;
  gauge_.report(loop_.batcher(), loop_.now());
  if ((obstacles_ & kCut) != 0) {
    obstacles_ &= static_cast<std::uint8_t>(~kCut);
    carry_.clear();
  }
  release_answered();
}

/// Frees the kept bytes of the requests that have been answered.
void Link::release_answered() {
  const std::uint64_t bytes = std::min<std::uint64_t>(answered_to_ - kept_from_, kept_.size());
  if (bytes != 0) {
    kept_.consume(bytes);
    kept_from_ += bytes;
  }
}

std::size_t Link::deliver(std::string_view bytes) {
  const auto deliver_run = [this](std::string_view run) {
    return resp_ != nullptr ? deliver_resp(run) : deliver_memcache(run);
  };
  // A sink can pause only between parts, so a large receive is delivered in steps. Each step holds
  // any line whole, because a parser must not get less than it has already seen.
  constexpr std::size_t kStepBytes =
      std::max({net::kReceiveBytes, resp::kReplyLineBytesMax, memcache::kReplyLineBytesMax}) + 1;
  std::size_t taken = 0;
  for (std::size_t step = 1; step != 0 && bytes.size() - taken > kStepBytes; taken += step) {
    step = deliver_run(bytes.substr(taken, kStepBytes));
  }
  return taken + deliver_run(bytes.substr(taken));
}

std::size_t Link::deliver_memcache(std::string_view bytes) {
  std::size_t taken = 0;
  while (taken < bytes.size()) {
    if ((obstacles_ & (kCut | kPaused)) != 0) [[unlikely]] {
      return (obstacles_ & kCut) != 0 ? bytes.size() : taken;
    }
    Call* const call = calls_.front();
    const bool is_other = (obstacles_ & (kGreet | kLate)) != 0;
    const std::string_view rest = bytes.substr(taken);
    if (call == nullptr && !is_other) [[unlikely]] {
      fail_as_stray(rest);
      return bytes.size();
    }
    if (!is_in_reply_) {
      parser_.start(is_other ? other_reply_kind() : call->reply_kind);
      is_in_reply_ = true;
      is_passed_on_ = false;
    }
    const auto parsed = parser_.next(rest);
    if (parsed.is_need_more()) {
      break;
    }
    if (parsed.is_failed()) {
      fail(Failure{.kind = FailureKind::BadReply,
                   .error = 0,
                   .may_have_run = !is_other,
                   .evidence = rest},
           !is_other);
      return bytes.size();
    }
    const ReplyChunk& chunk = parsed.value();
    taken += chunk.size_bytes;
    if (!dialer_.is_proven() && chunk.is_first && is_memcached_login_error(rest)) [[unlikely]] {
      fail(handshake_failure(GreetingRefusal::Credentials, rest.substr(0, chunk.size_bytes)));
      return bytes.size();
    }
    if (is_other) [[unlikely]] {
      take_other(chunk, rest.substr(0, chunk.size_bytes));
    } else {
      hand_over(*call, chunk, rest.substr(0, chunk.size_bytes));
    }
  }
  return taken;
}

ReplyKind Link::other_reply_kind() const {
  if ((obstacles_ & kLate) != 0) {
    return late_->front().kind;
  }
  return dialer_.step() == Greeting::Step::MemcachedCheck ? ReplyKind::Retrieval : ReplyKind::Line;
}

void Link::fail_as_stray(std::string_view bytes) {
  stats_.stray_replies.add(1);
  fail(
      Failure{.kind = FailureKind::BadReply, .error = 0, .may_have_run = false, .evidence = bytes});
}

void Link::take_other(const ReplyChunk& chunk, std::string_view bytes) {
  if ((obstacles_ & kGreet) != 0) {
    take_greeting_reply(chunk, bytes);
  } else {
    drop_late(chunk, bytes);
  }
}

void Link::take_greeting_reply(const ReplyChunk& chunk, std::string_view bytes) {
  if (chunk.is_first) {
    const GreetingRefusal refusal = greeting_refusal(dialer_.step(), bytes);
    if (refusal != GreetingRefusal::None) {
      fail(handshake_failure(refusal, bytes));
      return;
    }
    if (dialer_.step() == Greeting::Step::Hello) {
      host_.on_version_told(!memcache::is_error(chunk.code));
    }
  }
  is_in_reply_ = !chunk.is_last;
  if (chunk.is_last && dialer_.on_step_answered()) {
    on_up();
  }
}

/// Discards a part of the reply to a call that has timed out.
void Link::drop_late(const ReplyChunk& chunk, std::string_view bytes) {
  is_in_reply_ = !chunk.is_last;
  if (!chunk.is_last) {
    return;
  }
  const memcache::Command command = late_->front().command;
  stats_.late_replies.add(1);
  if (late_->on_ended()) {
    --inflight_;
  }
  if (late_->empty()) {
    obstacles_ &= static_cast<std::uint8_t>(~kLate);
  }
  note_reply();
  check_step(command, chunk.code, bytes);
}

void Link::hand_over(Call& call, const ReplyChunk& chunk, std::string_view bytes) {
  // With thousands of calls in flight, the next ones have left the CPU cache. Prefetch them while
  // this one is being answered.
  if (const Call* next = call.next_at_target; next != nullptr) {
    base::prefetch(next->outer_sink != nullptr ? next->outer_sink : next->sink,
                   2 * base::kCacheLineBytes);
    base::prefetch(next->next_at_target, sizeof(Call));
  }
  const bool is_first = !std::exchange(is_passed_on_, true);
  if (!chunk.is_last) [[unlikely]] {
    hand_over_part(call, chunk.code, bytes, is_first);
    return;
  }
  is_in_reply_ = false;
  const bool is_cut_short = std::exchange(is_discarding_, false);
  on_call_answered(call);
  stats_.outcomes.count(call.command, chunk.code, call.key_count, parser_.value_count());
  if (upload_ == &call) [[unlikely]] {
    // The backend has answered before the whole body was sent. Close the connection, because it is
    // unknown how the backend would read the next bytes.
    upload_ = nullptr;
    call.body_sink = nullptr;
    close_stream();
  }
  const memcache::Command command = call.command;
  call.sink->on_reply(call, ReplyPart{.bytes = is_cut_short ? std::string_view{} : bytes,
                                      .code = chunk.code,
                                      .is_first = is_first,
                                      .is_last = true});
  if (is_retired_ && calls_.empty()) [[unlikely]] {
    close_stream();
  }
  check_step(command, chunk.code, bytes);
}

/// Passes on a part of a reply that is not its last.
void Link::hand_over_part(Call& call, ReplyCode code, std::string_view bytes, bool is_first) {
  call.sent_at_ms = now_ms();  // Progress pushes the deadline back.
  if (bytes.size() >= net::kDirectBytesMin) {
    stream_->expect_large_input();
  }
  if (is_discarding_) {
    return;
  }
  const Flow flow = call.sink->on_reply(
      call, ReplyPart{.bytes = bytes, .code = code, .is_first = is_first, .is_last = false});
  if (flow == Flow::Pause && phase() == Phase::Up) {
    obstacles_ |= kPaused;
    stream_->pause_reading();
    loop_.timers().arm(timer_, loop_.now() + time_to_stall(call, loop_.now()));
  }
}

/// Fails the link if the server has rejected a storage command's line, because the server may then
/// read the value as commands, and answer those too. Records a memcached server's refusal.
void Link::check_step(memcache::Command command, ReplyCode code, std::string_view bytes) {
  if (!memcache::is_error(code)) [[likely]] {
    return;
  }
  if (resp_ == nullptr) {
    stats_.last_refusal.note(bytes, loop_.now());
  }
  if (memcache::has_value(command) &&
      (code == ReplyCode::Error || code == ReplyCode::ClientError) && phase() == Phase::Up) {
    fail(Failure{.kind = FailureKind::BadReply,
                 .error = 0,
                 .may_have_run = true,
                 .evidence = bytes,
                 .is_of_request = true});
  }
}

void Link::on_call_answered(Call& call) {
  calls_.pop_front();
  --inflight_;
  answered_to_ = call.written_to;
  stats_.inflight.sub(1);
  if (is_timed_) [[likely]] {
    const base::Nanos latency = loop_.now() - call.origin.started;
    stats_.latency.record(latency);
    gauge_.note_reply(latency);
  }
  note_reply();
}

void Link::on_sign_of_life() {
  owes_word_ = std::exchange(is_reply_a_failure_, false);
  dialer_.on_proven();
  if (is_holding()) {
    send_held();
  }
  if (!owes_word_) {
    host_.on_link_proven(*this);
  }
}

void Link::resume(Call& call) {
  KVF_DCHECK(&call == calls_.front());
  static_cast<void>(call);
  // Resume later in this iteration, because the sink is in the middle of its own work.
  if (is_paused()) {
    loop_.defer(resume_task_);
  }
}

void Link::discard(Call& call) {
  is_discarding_ = true;
  resume(call);
}

void Link::continue_delivery() {
  if (!is_paused()) {
    return;
  }
  obstacles_ &= static_cast<std::uint8_t>(~kPaused);
  if (calls_.front() != nullptr) {
    calls_.front()->sent_at_ms = now_ms();
  }
  timer_.cancel();
  arm_deadline();
  is_delivering_ = true;
  carry_.feed(loop_.blocks(), {}, [this](std::string_view view) { return deliver(view); });
  const bool is_cut = (obstacles_ & kCut) != 0;
  after_delivery();
  if (!is_cut && phase() == Phase::Up && !is_paused()) {
    stream_->resume_reading();
  }
  if (calls_.empty()) {
    host_.on_link_empty(*this);
  }
}

}  // namespace kvferry::backend

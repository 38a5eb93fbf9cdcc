#include "proxy/backend/link/link_replies.h"

#include <utility>

#include "core/base/prefetch.h"

namespace kvferry::backend {

using call::Call;
using call::Flow;
using call::ReplyPart;
using memcache::ReplyChunk;
using memcache::ReplyCode;
using memcache::ReplyKind;
using Reply = LinkState::Reply;

bool LinkReplies::take(std::string_view bytes) {
  const bool is_open =
      link_.dialer.feed(bytes, [this](std::string_view view) { return deliver(view); });
  gauge_.report(link_.loop.batcher(), link_.loop.now());
  link_.release_answered();
  return is_open;
}

void LinkReplies::restart() {
  parser_.start(ReplyKind::Line);
  if (resp_ != nullptr) {
    resp_->restart();
  }
}

std::size_t LinkReplies::deliver(std::string_view bytes) {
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

std::size_t LinkReplies::deliver_memcache(std::string_view bytes) {
  std::size_t taken = 0;
  while (taken < bytes.size()) {
    if (link_.dialer.is_cut() || link_.is_paused()) [[unlikely]] {
      return link_.dialer.is_cut() ? bytes.size() : taken;
    }
    Call* const call = link_.calls.front();
    const bool is_other = is_for_no_call();
    const std::string_view rest = bytes.substr(taken);
    if (call == nullptr && !is_other) [[unlikely]] {
      fail_as_stray(rest);
      return bytes.size();
    }
    if (link_.reply == Reply::None) {
      parser_.start(is_other ? other_reply_kind() : call->reply_kind);
      link_.reply = Reply::Begun;
    }
    const auto parsed = parser_.next(rest);
    if (parsed.is_need_more()) {
      break;
    }
    if (parsed.is_failed()) {
      fail_as_malformed(rest);
      return bytes.size();
    }
    const ReplyChunk& chunk = parsed.value();
    taken += chunk.size_bytes;
    if (!link_.dialer.is_proven() && chunk.is_first && is_memcached_login_error(rest))
        [[unlikely]] {
      connection_.fail(
          handshake_failure(GreetingRefusal::Credentials, rest.substr(0, chunk.size_bytes)));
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

void LinkReplies::fail_as_malformed(std::string_view bytes) {
  const bool is_for_call = !is_for_no_call();
  connection_.fail(Failure{.kind = FailureKind::BadReply,
                           .error = 0,
                           .may_have_run = is_for_call,
                           .evidence = bytes},
                   is_for_call);
}

ReplyKind LinkReplies::other_reply_kind() const {
  if (link_.has_late_replies()) {
    return link_.late->front().kind;
  }
  return connection_.step() == Greeting::Step::MemcachedCheck ? ReplyKind::Retrieval
                                                              : ReplyKind::Line;
}

void LinkReplies::fail_as_stray(std::string_view bytes) {
  link_.stats.stray_replies.add(1);
  connection_.fail(
      Failure{.kind = FailureKind::BadReply, .error = 0, .may_have_run = false, .evidence = bytes});
}

void LinkReplies::take_other(const ReplyChunk& chunk, std::string_view bytes) {
  link_.reply = chunk.is_last ? Reply::None : Reply::Begun;
  if (!link_.dialer.is_connected()) {
    connection_.take_greeting_reply(chunk, bytes);
  } else if (chunk.is_last) {
    drop_late(chunk, bytes);
  }
}

/// Discards the end of the reply to a call that has timed out.
void LinkReplies::drop_late(const ReplyChunk& chunk, std::string_view bytes) {
  const memcache::Command command = link_.late->front().command;
  link_.stats.late_replies.add(1);
  if (link_.late->on_ended()) {
    --link_.inflight;
  }
  connection_.note_reply();
  check_step(command, chunk.code, bytes);
}

void LinkReplies::hand_over(Call& call, const ReplyChunk& chunk, std::string_view bytes) {
  // With thousands of calls in flight, the next ones have left the CPU cache. Prefetch them while
  // this one is being answered.
  if (const Call* next = call.next_at_target; next != nullptr) {
    base::prefetch(next->outer_sink != nullptr ? next->outer_sink : next->sink,
                   2 * base::kCacheLineBytes);
    base::prefetch(next->next_at_target, sizeof(Call));
  }
  const bool is_first = std::exchange(link_.reply, Reply::PassedOn) != Reply::PassedOn;
  if (!chunk.is_last) [[unlikely]] {
    hand_over_part(call, chunk.code, bytes, is_first);
    return;
  }
  link_.reply = Reply::None;
  const bool is_cut_short = std::exchange(link_.is_discarding, false);
  on_call_answered(call);
  link_.stats.outcomes.count(call.command, chunk.code, call.key_count, parser_.value_count());
  if (link_.upload == &call) [[unlikely]] {
    // The backend has answered before the whole body was sent. Close the connection, because it is
    // unknown how the backend would read the next bytes.
    link_.upload = nullptr;
    call.body_sink = nullptr;
    connection_.close_stream();
  }
  const memcache::Command command = call.command;
  call.sink->on_reply(call, ReplyPart{.bytes = is_cut_short ? std::string_view{} : bytes,
                                      .code = chunk.code,
                                      .is_first = is_first,
                                      .is_last = true});
  if (link_.is_retired && link_.calls.empty()) [[unlikely]] {
    connection_.close_stream();
  }
  check_step(command, chunk.code, bytes);
}

/// Passes on a part of a reply that is not its last.
void LinkReplies::hand_over_part(Call& call, ReplyCode code, std::string_view bytes,
                                 bool is_first) {
  call.sent_at_ms = now_ms(link_.loop);  // Progress pushes the deadline back.
  if (bytes.size() >= net::kDirectBytesMin) {
    link_.dialer.stream().expect_large_input();
  }
  if (link_.is_discarding) {
    return;
  }
  const Flow flow = call.sink->on_reply(
      call, ReplyPart{.bytes = bytes, .code = code, .is_first = is_first, .is_last = false});
  if (flow == Flow::Pause && link_.dialer.is_up()) {
    link_.flow = LinkState::Flow::Paused;
    link_.dialer.stream().pause_reading();
    link_.dialer.wake_after(time_to_stall(call, link_.loop.now()));
  }
}

/// Fails the link if the server has rejected a storage command's line, because the server may then
/// read the value as commands, and answer those too. Records a memcached server's refusal.
void LinkReplies::check_step(memcache::Command command, ReplyCode code, std::string_view bytes) {
  if (!memcache::is_error(code)) [[likely]] {
    return;
  }
  if (resp_ == nullptr) {
    link_.stats.last_refusal.note(bytes, link_.loop.now());
  }
  if (memcache::has_value(command) &&
      (code == ReplyCode::Error || code == ReplyCode::ClientError) && link_.dialer.is_up()) {
    connection_.fail(Failure{.kind = FailureKind::BadReply,
                             .error = 0,
                             .may_have_run = true,
                             .evidence = bytes,
                             .is_of_request = true});
  }
}

void LinkReplies::on_call_answered(Call& call) {
  link_.calls.pop_front();
  --link_.inflight;
  link_.answered_to = call.written_to;
  link_.stats.inflight.sub(1);
  if (is_timed_) [[likely]] {
    const base::Nanos latency = link_.loop.now() - call.origin.started;
    link_.stats.latency.record(latency);
    gauge_.note_reply(latency);
  }
  connection_.note_reply();
}

}  // namespace kvferry::backend

#include "proxy/backend/link/link.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "core/call/tracer.h"
#include "proxy/backend/link/lost_calls.h"

namespace kvferry::backend {

using call::Call;
using call::Flow;

namespace {

/// Without stall_timeout, a link closes when a reply is missing for this many pool timeouts.
constexpr int kStallTimeouts = 3;
/// That default is never shorter than this.
constexpr base::Millis kStallMin{1000};
/// A full queue is blamed on the backend, not on a burst, once its oldest call is this old.
constexpr base::Millis kBehindAge{1000};

constexpr std::string_view kSpared =
    "the circuit breaker is open because most calls to the backend fail";

constexpr std::string_view kTooManyBytes = "backend queue is full (max_queue_bytes)";

base::Millis stall_time(const PoolOptions& options) {
  if (options.stall_timeout || !options.timeout) {
    return options.stall_timeout.value_or(base::Millis(0));
  }
  return std::max(*options.timeout * kStallTimeouts, kStallMin);
}

}  // namespace

Link::Link(LinkHost& host, net::Loop& loop, Use use)
    : LinkConnection(host, loop, use),
      resume_task_(net::Task::Callback::to<&Link::continue_delivery>(this)) {
  follow_options();
}

Link::~Link() {
  KVF_CHECK(state_.calls.empty());
}

void Link::follow_options() {
  const PoolOptions& options = state_.host.options();
  const base::Millis reply = options.timeout.value_or(base::Millis(0));
  state_.limits = {.inflight = uses_breaker_ ? 0 : options.max_inflight,
                   .queue_bytes = options.max_queue_bytes,
                   .reply = reply,
                   .queue = options.queue_timeout.value_or(reply),
                   .stall = stall_time(options)};
  set_reply_time(reply);
  follow_backoff();
}

void Link::set_reply_time(base::Millis time_max) {
  state_.limits.reply = time_max;
  state_.limits.has_times =
      (state_.limits.reply + state_.limits.queue + state_.limits.stall).count() != 0;
  reset_deadline(true);
}

void Link::set_uses_breaker(bool uses_breaker) {
  uses_breaker_ = uses_breaker;
  state_.limits.inflight = uses_breaker ? 0 : state_.host.options().max_inflight;
}

std::optional<FailureKind> Link::check_overload() {
  const bool is_full = state_.inflight >= state_.host.options().max_inflight ||
                       state_.queued_bytes() - unsent_exempt_bytes() >= state_.limits.queue_bytes ||
                       !state_.host.may_pass();
  return is_full ? std::optional(FailureKind::Overload) : std::nullopt;
}

std::uint64_t Link::unsent_exempt_bytes() const {
  const std::uint64_t later = state_.written - std::min(state_.written, exempt_to_);
  return std::min(exempt_bytes_, state_.queued_bytes() - std::min(state_.queued_bytes(), later));
}

void Link::exempt(std::size_t bytes) {
  exempt_bytes_ = unsent_exempt_bytes() + bytes;
  exempt_to_ = state_.written;
}

Failure Link::explain(FailureKind refusal) const {
  if (refusal == FailureKind::Overload) {
    const bool is_late = state_.has_late_replies() ||
                         (!state_.calls.empty() && state_.age(*state_.calls.front()) >= kBehindAge);
    const bool has_many_bytes = state_.is_redis() && state_.inflight < state_.limits.inflight;
    return {.kind = refusal,
            .detail = uses_breaker_ ? kSpared : (has_many_bytes ? kTooManyBytes : ""),
            .is_backend_behind = uses_breaker_ || is_late};
  }
  return explain_attempt(refusal);
}

void Link::commit(Call& call) {
  if (call.origin.trace != 0) [[unlikely]] {
    call::trace_call(call, call::Callee::Backend, state_.host.label());
  }
  call.sent_at_ms = now_ms(state_.loop);
  state_.push(call);
  state_.stats.requests.add(1);
  state_.stats.inflight.add(1);
  if (state_.dialer.is_up()) [[likely]] {
    state_.dialer.stream().mark_dirty();
  }
  if (state_.limits.has_times && !deadlines_.is_armed()) {
    deadlines_.arm();
  }
}

void Link::commit_upload(Call& call) {
  KVF_CHECK(state_.use == Use::Exclusive && state_.upload == nullptr);
  call.body_sink = this;
  state_.upload = &call;
  state_.is_upload_paused = false;
  commit(call);
}

void Link::adopt_unsent(Link& from) {
  if (from.state_.dialer.is_connected() || from.state_.calls.empty()) {
    return;
  }
  base::ByteChain bytes = std::exchange(from.state_.held, base::ByteChain{});
  CallFifo calls = std::exchange(from.state_.calls, CallFifo{});
  std::uint64_t begin = std::exchange(from.state_.answered_to, 0);
  from.state_.written = 0;
  from.state_.inflight = 0;
  state_.output->splice(state_.loop.blocks(), bytes);
  while (Call* call = calls.pop_front()) {
    state_.written += call->written_to - std::exchange(begin, call->written_to);
    state_.push(*call);
  }
  if (state_.dialer.is_up()) {
    state_.dialer.stream().mark_dirty();
  }
  preconnect();
  if (!deadlines_.is_armed()) {
    deadlines_.arm();
  }
}

void Link::run_maintenance() {
  const base::Millis idle_max = state_.host.options().idle_check;
  state_.release_answered();
  if (state_.written != written_before_ || state_.inflight != 0 || !state_.dialer.is_up()) {
    written_before_ = state_.written;
    idle_since_ = state_.loop.now();
  } else if (idle_max.count() != 0 && state_.loop.now() - idle_since_ >= idle_max) {
    state_.dialer.set_idle();
  }
}

void Link::stop_sending() {
  state_.is_retired = true;
  // Bytes that io_uring or TLS has taken from the output cannot be recalled, so they count as sent.
  const std::uint64_t sent_to = state_.written - state_.output->size();
  bool is_between_requests = sent_to == state_.answered_to;
  for (const Call* call = state_.calls.front(); call != nullptr; call = call->next_at_target) {
    is_between_requests = is_between_requests || call->written_to == sent_to;
  }
  if (!state_.dialer.is_connected() || state_.upload != nullptr || !is_between_requests ||
      state_.is_holding()) {
    shut(FailureKind::Draining);
    return;
  }
  state_.dialer.stream().output().clear();
  state_.written = sent_to;
  CallFifo calls = std::exchange(state_.calls, CallFifo{});
  CallFifo unsent;
  while (Call* call = calls.pop_front()) {
    const bool is_sent = call->written_to <= sent_to;
    (is_sent ? state_.calls : unsent).push_back(*call);
    state_.inflight -= is_sent ? 0 : 1;
    if (is_sent) {
      call->repeats = kNeverAgain;  // ask_elsewhere() would send it to this server again.
    }
  }
  retire();
  answer_lost(state_, unsent, Failure{.kind = FailureKind::Draining}, sent_to, false);
}

bool Link::has_client(call::ClientId client) const {
  for (const Call* call = state_.calls.front(); call != nullptr; call = call->next_at_target) {
    if (call->origin.client == client) {
      return true;
    }
  }
  return false;
}

QueueSample Link::queues() const {
  QueueSample sample{.unsent_bytes = state_.queued_bytes()};
  // The output may also hold a greeting, or the overhead of TLS.
  const std::uint64_t sent_to =
      state_.written - std::min(sample.unsent_bytes, state_.written - state_.answered_to);
  sample.awaited_bytes = state_.calls.empty() ? 0 : sent_to - state_.answered_to;
  if (sample.unsent_bytes != 0) {
    for (const Call* call = state_.calls.front(); call != nullptr; call = call->next_at_target) {
      sample.unsent_calls += call->written_to > sent_to ? 1 : 0;
    }
  }
  return sample;
}

Flow Link::on_body(Call& call, std::string_view bytes, bool is_last) {
  KVF_DCHECK(&call == state_.upload);
  call.sent_at_ms = now_ms(state_.loop);
  state_.stats.bytes_sent.add(bytes.size());
  if (state_.output == &state_.held) {
    state_.held.append_output(state_.loop.blocks(), bytes);
  } else {
    state_.dialer.stream().write_through({&bytes, 1});
  }
  state_.written += bytes.size();
  call.written_to = state_.written;
  if (state_.written - state_.answered_to > kUploadKeptBytesMax) {
    state_.kept_from += state_.kept.size();
    state_.kept.clear();
  }
  if (is_last) {
    state_.upload = nullptr;
    call.body_sink = nullptr;
    return Flow::Continue;
  }
  if (state_.queued_bytes() > kUploadWindowBytes) {
    state_.is_upload_paused = true;
    if (!deadlines_.is_armed()) {
      deadlines_.arm();
    }
    return Flow::Pause;
  }
  return Flow::Continue;
}

void Link::on_body_lost(Call& call) {
  KVF_DCHECK(&call == state_.upload);
  static_cast<void>(call);
  // Close the connection, because the backend waits for bytes that will never come. This does not
  // count as the backend's failure.
  shut(FailureKind::Draining);
}

bool Link::abandon_stalled_upload(base::Millis silence) {
  if (state_.upload == nullptr || state_.is_upload_paused || state_.age(*state_.upload) < silence) {
    return false;
  }
  fail(Failure{.kind = FailureKind::Draining,
               .detail = "the rest of the value did not come in time"});
  return true;
}

void Link::on_drained() {
  if (state_.upload != nullptr && std::exchange(state_.is_upload_paused, false)) {
    // Restart the client's silence timer, because the link had paused it.
    state_.upload->sent_at_ms = now_ms(state_.loop);
    state_.upload->body_source->resume_body(*state_.upload);
  }
}

std::uint32_t Link::count_client(call::ClientId client) const {
  std::uint32_t count = 0;
  for (const Call* call = state_.calls.front(); call != nullptr; call = call->next_at_target) {
    count += call->origin.client == client ? 1 : 0;
  }
  return count;
}

void Link::on_ready(bool is_new) {
  idle_since_ = state_.loop.now();
  if (is_new) {
    replies_.reset_gauge();
  }
  // Calls that waited for a connection now wait for a reply, which has a different timeout.
  reset_deadline(true);
}

void Link::on_stream_closed() {
  deadlines_.cancel();
  resume_task_.cancel();
  replies_.restart();
  exempt_bytes_ = 0;
}

void Link::reset_deadline(bool is_running) {
  deadlines_.cancel();
  if (is_running) {
    deadlines_.arm();
  }
}

void Link::on_data(std::string_view bytes) {
  state_.stats.bytes_received.add(bytes.size());
  replies_.take(bytes);
  if (state_.calls.empty()) {
    report_empty();
  }
}

void Link::resume(Call& call) {
  KVF_DCHECK(&call == state_.calls.front());
  static_cast<void>(call);
  // Resume later in this iteration, because the sink is in the middle of its own work.
  if (state_.is_paused()) {
    state_.flow = LinkState::Flow::Resuming;
    state_.loop.defer(resume_task_);
  }
}

void Link::discard(Call& call) {
  state_.is_discarding = true;
  resume(call);
}

void Link::continue_delivery() {
  state_.flow = LinkState::Flow::Running;
  if (state_.calls.front() != nullptr) {
    state_.calls.front()->sent_at_ms = now_ms(state_.loop);
  }
  state_.dialer.cancel_wake();
  deadlines_.arm();
  if (replies_.take({}) && state_.dialer.is_up() && !state_.is_paused()) {
    state_.dialer.stream().resume_reading();
  }
  if (state_.calls.empty()) {
    report_empty();
  }
}

}  // namespace kvferry::backend

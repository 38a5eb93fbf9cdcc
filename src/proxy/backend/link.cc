// Link: how a connection begins and ends, and how calls are queued on it.
#include "proxy/backend/link.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "core/base/check.h"
#include "core/call/tracer.h"
#include "proxy/backend/deletes/key_uses.h"

namespace kvferry::backend {

using call::Call;
using call::Flow;

namespace {

constexpr std::string_view kRedisQuestion = "*1\r\n$4\r\nPING\r\n";
constexpr std::string_view kMemcacheQuestion = "version\r\n";
/// A connection whose data stays unacknowledged for the pool's `timeout` is closed, but never
/// sooner than this.
constexpr base::Millis kConfirmMin{1000};
/// Without stall_timeout, a link closes when a reply is missing for this many pool timeouts.
constexpr int kStallTimeouts = 3;
/// That default is never shorter than this.
constexpr base::Millis kStallMin{1000};
/// A full queue is blamed on the backend, not on a burst, once its oldest call is this old.
constexpr base::Millis kBehindAge{1000};

constexpr std::string_view kSpared =
    "the circuit breaker is open because most calls to the backend fail";

constexpr std::string_view kTooManyBytes = "backend queue is full (max_queue_bytes)";

/// Caps the back-off, so that a backend that has recovered is used within the pool's retry time.
base::Millis backoff_max(const PoolOptions& options) {
  return std::min(options.backoff_max, std::max(options.backoff_min, options.retry_timeout));
}

base::Millis stall_time(const PoolOptions& options) {
  if (options.stall_timeout || !options.timeout) {
    return options.stall_timeout.value_or(base::Millis(0));
  }
  return std::max(*options.timeout * kStallTimeouts, kStallMin);
}

}  // namespace

Link::Link(LinkHost& host, net::Loop& loop, Use use)
    : host_(host),
      loop_(loop),
      stats_(host.stats()),
      dialer_(host.options().backoff_min, backoff_max(host.options())),
      is_timed_(use != Use::Pinned),
      use_(use),
      deadline_timer_(net::Timer::Callback::to<&Link::on_deadline>(this)),
      timer_(net::Timer::Callback::to<&Link::on_timer>(this)),
      resume_task_(net::Task::Callback::to<&Link::continue_delivery>(this)) {
  if (host.options().protocol == Protocol::Redis) {
    resp_ = std::make_unique<RespReader>();
  }
  follow_options();
}

Link::~Link() {
  KVF_CHECK(calls_.empty());
}

void Link::follow_options() {
  const PoolOptions& options = host_.options();
  const base::Millis reply = options.timeout.value_or(base::Millis(0));
  limits_ = {.inflight = is_spared_ ? 0 : options.max_inflight,
             .queue_bytes = options.max_queue_bytes,
             .reply = reply,
             .queue = options.queue_timeout.value_or(reply),
             .stall = stall_time(options)};
  limits_.has_times = (limits_.reply + limits_.queue + limits_.stall).count() != 0;
  deadline_timer_.cancel();
  arm_deadline();
  const bool is_waiting = phase() == Phase::Down && timer_.is_armed();
  if (dialer_.set_backoff_limits(options.backoff_min, backoff_max(options)) && is_waiting) {
    loop_.timers().arm(timer_, loop_.now() + dialer_.backoff().wait(host_.random()));
  }
}

void Link::spare(bool is_spared) {
  is_spared_ = is_spared;
  limits_.inflight = is_spared ? 0 : host_.options().max_inflight;
}

std::optional<FailureKind> Link::look_closely() {
  const bool is_full = inflight_ >= host_.options().max_inflight ||
                       queued_bytes() - unsent_exempt_bytes() >= limits_.queue_bytes ||
                       !host_.may_pass();
  return is_full ? std::optional(FailureKind::Overload) : std::nullopt;
}

std::uint64_t Link::unsent_exempt_bytes() const {
  const std::uint64_t later = written_ - std::min(written_, exempt_to_);
  return std::min(exempt_bytes_, queued_bytes() - std::min(queued_bytes(), later));
}

void Link::exempt(std::size_t bytes) {
  exempt_bytes_ = unsent_exempt_bytes() + bytes;
  exempt_to_ = written_;
}

Failure Link::explain(FailureKind refusal) const {
  if (refusal == FailureKind::Overload) {
    const bool is_late = (late_ != nullptr && !late_->empty()) ||
                         (!calls_.empty() && age(calls_.front()->sent_at_ms) >= kBehindAge);
    const bool has_many_bytes = resp_ != nullptr && inflight_ < limits_.inflight;
    return {.kind = refusal,
            .detail = is_spared_ ? kSpared : (has_many_bytes ? kTooManyBytes : ""),
            .is_backend_behind = is_spared_ || is_late};
  }
  const bool is_of_attempt = refusal == FailureKind::Down || refusal == FailureKind::ConnectRefused;
  if (is_of_attempt && dialer_.lacked_descriptor()) {
    return {.kind = FailureKind::ConnectRefused, .error = EMFILE};
  }
  if (is_of_attempt && is_lockout(dialer_.refusal())) {
    return handshake_failure(dialer_.refusal(), {});
  }
  return {.kind = refusal};
}

void Link::set_reply_time(base::Millis time_max) {
  limits_.reply = time_max;
  limits_.has_times = (limits_.reply + limits_.queue + limits_.stall).count() != 0;
  deadline_timer_.cancel();
  arm_deadline();
}

std::uint32_t Link::now_ms() const {
  const auto since_epoch = loop_.now().time_since_epoch();
  return static_cast<std::uint32_t>(std::chrono::duration_cast<base::Millis>(since_epoch).count());
}

std::optional<FailureKind> Link::prepare() {
  if (phase() == Phase::Idle) {
    check(Greeting::Step::Ping, resp_ != nullptr ? kRedisQuestion : kMemcacheQuestion);
    return std::nullopt;
  }
  if (phase() == Phase::Down && is_retired_) {
    return FailureKind::Draining;
  }
  if (dialer_.takes_new_password(host_.greeting())) {
    clear_backoff();
  }
  if (dialer_.backoff().is_failing()) {
    // After a failure, the link reconnects whether or not a request waits for it.
    const bool may_wait = host_.awaits_return() && dialer_.refusal() != GreetingRefusal::NotInSync;
    return may_wait ? std::nullopt : std::optional(FailureKind::Down);
  }
  if (phase() == Phase::Down) {
    if (!host_.address().is_set()) {
      return FailureKind::Unresolved;
    }
    if (!dialer_.awaits_turn()) {
      connect();
    }
    if (phase() == Phase::Down && !dialer_.awaits_turn() && !host_.awaits_return()) {
      return FailureKind::ConnectRefused;
    }
  }
  return std::nullopt;
}

void Link::commit(Call& call) {
  if (call.origin.trace != 0) [[unlikely]] {
    call::trace_call(call, call::Callee::Backend, host_.label());
  }
  call.sent_at_ms = now_ms();
  call.source = this;
  call.written_to = written_;
  calls_.push_back(call);
  ++inflight_;
  stats_.requests.add(1);
  stats_.inflight.add(1);
  if (phase() == Phase::Up) [[likely]] {
    stream_->mark_dirty();
  }
  if (limits_.has_times && !deadline_timer_.is_armed()) {
    arm_deadline();
  }
}

void Link::commit_upload(Call& call) {
  KVF_CHECK(use_ == Use::Exclusive && upload_ == nullptr);
  call.body_sink = this;
  upload_ = &call;
  is_upload_paused_ = false;
  commit(call);
}

void Link::connect() {
  // Only shared links wait for connect_rate. The others connect at once, but still count against
  // it.
  const base::Nanos wait = dialer_.awaits_turn() ? base::Nanos(0) : host_.reserve_connection();
  dialer_.set_awaits_turn(wait.count() != 0 && use_ == Use::Shared);
  if (dialer_.awaits_turn()) {
    loop_.timers().arm(timer_, loop_.now() + wait);
    return;
  }
  const base::Millis confirm_max =
      limits_.reply.count() == 0 ? base::Millis(0) : std::max(limits_.reply, kConfirmMin);
  const base::Millis connect_max = host_.options().connect_timeout;
  auto opened = loop_.connect(
      host_.address(),
      // A pinned link uses keepalive, so that a blocked client learns when its server is gone.
      net::ConnectOptions{.keepalive = host_.options().tcpkeepalive || use_ == Use::Pinned,
                          .confirm_max = confirm_max,
                          .time_max = limits_.queue.count() == 0
                                          ? connect_max
                                          : std::min(connect_max, limits_.queue)},
      *this);
  if (!opened || !host_.secure(**opened)) {
    const bool lacks_descriptor = !opened && opened.error().code() == base::ErrorCode::Exhausted;
    fail(Failure{.kind = FailureKind::ConnectRefused,
                 .error = lacks_descriptor ? EMFILE : 0,
                 .may_have_run = false});
    return;
  }
  stream_ = std::move(opened).value();
  if (use_ == Use::Shared || (use_ == Use::Exclusive && host_.keeps_uploads())) {
    stream_->keep_sent(kept_);
  }
  // A paused upload resumes when its unsent bytes have fallen to half of the window.
  stream_->set_drain_notice(use_ == Use::Exclusive ? kUploadWindowBytes : 0);
  owes_word_ = true;
  kept_from_ = answered_to_;
  greet();
  loop_.timers().arm(timer_, loop_.now() + connect_max);
}

/// The first bytes of a connection are those of the greeting, if there is one.
void Link::greet() {
  const Greeting& greeting = host_.greeting();
  dialer_.on_dialed(greeting);
  ask(greeting.bytes());
  if (dialer_.checks_login() && greeting.empty()) {
    add_step(Greeting::Step::MemcachedCheck, kLoginCheck);
  }
  if (resp_ != nullptr && host_.awaits_return()) {
    // A server that has just started may still be loading its data.
    add_step(Greeting::Step::Ping, kRedisQuestion);
  }
}

void Link::add_step(Greeting::Step step, std::string_view question) {
  dialer_.add_step(step);
  ask(question);
}

/// Checks that the server wants no login before it gets a `set` that resembles one. The check costs
/// a round trip, so a link makes it only after it has seen such a request.
void Link::guard_against_login(std::string_view request) {
  if (dialer_.checks_login() || !host_.greeting().empty() || !resembles_memcached_login(request)) {
    return;
  }
  dialer_.require_login_check();
  if (phase() == Phase::Connecting && !dialer_.has_steps()) {
    add_step(Greeting::Step::MemcachedCheck, kLoginCheck);
  } else if (phase() == Phase::Up && inflight_ == 0) {
    check(Greeting::Step::MemcachedCheck, kLoginCheck);
  } else if (phase() == Phase::Up) {
    output_ = &held_;  // The first reply to the calls in flight serves as the check.
  }
}

void Link::send_held() {
  stream_->output().splice(stream_->blocks(), held_);
  stream_->mark_dirty();
  output_ = &stream_->output();
}

/// Holds calls back until the server has answered `question` on the open connection. For example, a
/// connection that was idle for long may have died silently.
void Link::check(Greeting::Step step, std::string_view question) {
  stats_.links_up.sub(1);
  deadline_timer_.cancel();
  dialer_.on_check();
  output_ = &held_;
  obstacles_ |= kGreet;
  add_step(step, question);
  // Use at most half of the waiting call's timeout, so that there is time to reconnect.
  const base::Millis connect_max = host_.options().connect_timeout;
  const base::Millis half = limits_.queue / 2;
  loop_.timers().arm(timer_,
                     loop_.now() + (half.count() == 0 ? connect_max : std::min(half, connect_max)));
}

/// Sends bytes that belong to no call, such as a greeting.
void Link::ask(std::string_view bytes) {
  stream_->write(bytes);
  kept_from_ -= bytes.size();
}

void Link::preconnect() {
  if (phase() == Phase::Down && !dialer_.backoff().is_failing() && !is_retired_ &&
      !dialer_.awaits_turn() && host_.address().is_set()) {
    connect();
  }
}

void Link::clear_backoff() {
  if (dialer_.backoff().is_failing() && phase() == Phase::Down) {
    dialer_.end_backoff();
    timer_.cancel();
    dialer_.set_awaits_turn(false);
    if (!calls_.empty()) {
      preconnect();
    }
  }
}

void Link::adopt_unsent(Link& from) {
  if (from.is_connected() || from.calls_.empty()) {
    return;
  }
  base::ByteChain bytes = std::exchange(from.held_, base::ByteChain{});
  CallFifo calls = std::exchange(from.calls_, CallFifo{});
  std::uint64_t begin = std::exchange(from.answered_to_, 0);
  from.written_ = 0;
  from.inflight_ = 0;
  output_->splice(loop_.blocks(), bytes);
  while (Call* call = calls.pop_front()) {
    const std::uint64_t end = call->written_to;
    queue_again(*call, end - std::exchange(begin, end));
  }
  if (phase() == Phase::Up) {
    stream_->mark_dirty();
  }
  preconnect();
  if (!deadline_timer_.is_armed()) {
    arm_deadline();
  }
}

void Link::run_maintenance() {
  const base::Millis idle_max = host_.options().idle_check;
  release_answered();
  if (written_ != written_before_ || inflight_ != 0 || phase() != Phase::Up) {
    written_before_ = written_;
    idle_since_ = loop_.now();
  } else if (idle_max.count() != 0 && loop_.now() - idle_since_ >= idle_max) {
    dialer_.on_idle();
  }
}

void Link::rest() {
  if (is_connected() && calls_.empty()) {
    dialer_.end_backoff();
    close_stream();
  }
}

void Link::retire() {
  is_retired_ = true;
  if (calls_.empty()) {
    close_stream();
  } else if (phase() == Phase::Down) {
    shut(FailureKind::Draining);
  }
}

void Link::shut(FailureKind kind) {
  fail(Failure{.kind = kind, .error = 0, .may_have_run = is_connected()});
}

bool Link::has_client(call::ClientId client) const {
  for (const Call* call = calls_.front(); call != nullptr; call = call->next_at_target) {
    if (call->origin.client == client) {
      return true;
    }
  }
  return false;
}

void Link::on_connected() {
  KVF_CHECK(phase() == Phase::Connecting);
  if (!dialer_.has_steps()) {
    on_up();
  } else {
    obstacles_ |= kGreet;
  }
}

void Link::on_up() {
  // If the server has missed a delete while the link was connecting, fail the waiting calls,
  // because a read could return the deleted value.
  for (const Call* call = host_.is_withheld() ? calls_.front() : nullptr; call != nullptr;
       call = call->next_at_target) {
    if (!passes_withheld(*call)) {
      dialer_.end_backoff();
      fail(Failure{.kind = FailureKind::Draining, .detail = kWithheld.detail});
      return;
    }
  }
  obstacles_ &= static_cast<std::uint8_t>(~kGreet);
  send_held();
  idle_since_ = loop_.now();
  stats_.links_up.add(1);
  if (dialer_.on_up(loop_.now())) {
    gauge_ = {};  // Reset the latency gauge, because the connection may lead to another server.
    stats_.connects.add(1);
  }
  timer_.cancel();
  // Calls that waited for a connection now wait for a reply, which has a different timeout.
  deadline_timer_.cancel();
  arm_deadline();
}

void Link::on_end() {
  on_closed(ECONNRESET);
}

void Link::on_closed(int error) {
  if (error == ECONNRESET && phase() != Phase::Down) {
    stats_.links_ended.add(1);
  }
  if (is_connected() && inflight_ == 0 && has_lasted()) {
    // The server has closed an idle connection. That is not a failure, and the next call
    // reconnects.
    dialer_.end_backoff();
    close_stream();
    host_.on_link_lost(*this);
    host_.on_link_empty(*this);
    return;
  }
  // The calls wait for the new address, as they do for a restart. They wait only once, because a
  // name that no longer exists may never get one.
  if (error == net::kAddressLost && !dialer_.had_lost_address()) {
    host_.on_link_lost(*this);
  }
  if (phase() == Phase::Connecting && !dialer_.is_checking()) {
    fail(Failure{
        .kind = error == ETIMEDOUT ? FailureKind::ConnectTimeout : FailureKind::ConnectRefused,
        .error = error,
        .may_have_run = false});
  } else if (phase() != Phase::Down) {
    fail(Failure{.kind = FailureKind::Closed, .error = error, .may_have_run = true});
  }
}

QueueSample Link::queues() const {
  QueueSample sample{.unsent_bytes = queued_bytes()};
  // The output may also hold a greeting, or the overhead of TLS.
  const std::uint64_t sent_to = written_ - std::min(sample.unsent_bytes, written_ - answered_to_);
  sample.awaited_bytes = calls_.empty() ? 0 : sent_to - answered_to_;
  if (sample.unsent_bytes != 0) {
    for (const Call* call = calls_.front(); call != nullptr; call = call->next_at_target) {
      sample.unsent_calls += call->written_to > sent_to ? 1 : 0;
    }
  }
  return sample;
}

bool Link::has_lasted() const {
  return dialer_.is_proven() || loop_.now() - dialer_.connected_at() >= host_.options().backoff_max;
}

void Link::close_stream() {
  if (is_connected()) {
    stats_.links_up.sub(1);
    held_.clear();  // Any held bytes belong to calls that have failed or timed out.
  }
  dialer_.on_closed();
  stream_.reset();
  timer_.cancel();
  deadline_timer_.cancel();
  resume_task_.cancel();
  is_in_reply_ = is_passed_on_ = is_discarding_ = false;
  obstacles_ = 0;
  parser_.start(memcache::ReplyKind::Line);
  if (resp_ != nullptr) {
    resp_->restart();
  }
  if (late_ != nullptr) {
    inflight_ -= static_cast<std::uint32_t>(late_->size());
    late_->clear();
  }
  output_ = &held_;
  kept_.clear();
  exempt_bytes_ = 0;
  if (is_delivering_) {
    obstacles_ = kCut;
  } else {
    carry_.clear();
  }
}

Flow Link::on_body(Call& call, std::string_view bytes, bool is_last) {
  KVF_DCHECK(&call == upload_);
  call.sent_at_ms = now_ms();
  stats_.bytes_sent.add(bytes.size());
  if (output_ == &held_) {
    held_.append_output(loop_.blocks(), bytes);
  } else {
    stream_->write_through({&bytes, 1});
  }
  written_ += bytes.size();
  call.written_to = written_;
  if (written_ - answered_to_ > kUploadKeptBytesMax) {
    kept_from_ += kept_.size();
    kept_.clear();
  }
  if (is_last) {
    upload_ = nullptr;
    call.body_sink = nullptr;
    return Flow::Continue;
  }
  if (queued_bytes() > kUploadWindowBytes) {
    is_upload_paused_ = true;
    if (!deadline_timer_.is_armed()) {
      arm_deadline();
    }
    return Flow::Pause;
  }
  return Flow::Continue;
}

void Link::on_body_lost(Call& call) {
  KVF_DCHECK(&call == upload_);
  static_cast<void>(call);
  // Close the connection, because the backend waits for bytes that will never come. This does not
  // count as the backend's failure.
  shut(FailureKind::Draining);
}

bool Link::abandon_stalled_upload(base::Millis silence) {
  if (upload_ == nullptr || is_upload_paused_ || age(upload_->sent_at_ms) < silence) {
    return false;
  }
  fail(Failure{.kind = FailureKind::Draining,
               .detail = "the rest of the value did not come in time"});
  return true;
}

void Link::on_drained() {
  if (upload_ != nullptr && std::exchange(is_upload_paused_, false)) {
    // Restart the client's silence timer, because the link had paused it.
    upload_->sent_at_ms = now_ms();
    upload_->body_source->resume_body(*upload_);
  }
}

}  // namespace kvferry::backend

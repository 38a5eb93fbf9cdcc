#include "proxy/backend/link/link_connection.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "core/base/check.h"
#include "core/net/name_gate.h"
#include "proxy/backend/deletes/key_uses.h"
#include "proxy/backend/link/lost_calls.h"

namespace kvferry::backend {

using call::Call;
using memcache::ReplyChunk;

namespace {

constexpr std::string_view kRedisQuestion = "*1\r\n$4\r\nPING\r\n";
constexpr std::string_view kMemcacheQuestion = "version\r\n";
constexpr std::string_view kRunQuestion = "*2\r\n$4\r\nINFO\r\n$6\r\nserver\r\n";
/// The `run_id` is sought in this much of the reply.
constexpr std::size_t kRunInfoBytesMax = std::size_t{16} << 10;
/// A connection whose data stays unacknowledged for the pool's `timeout` is closed, but never
/// sooner than this.
constexpr base::Millis kConfirmMin{1000};

/// Caps the back-off, so that a backend that has recovered is used within the pool's retry time.
base::Millis backoff_max(const PoolOptions& options) {
  return std::min(options.backoff_max, std::max(options.backoff_min, options.retry_timeout));
}

void back_off(LinkState& state, GreetingRefusal refusal) {
  // While calls wait for the server, use the shortest step.
  if (state.host.awaits_return()) {
    state.dialer.backoff().on_success();
  }
  state.dialer.back_off(state.host.random(),
                        is_lockout(refusal) ? kCredentialsRetryMin : base::Millis(0));
}

}  // namespace

LinkConnection::LinkConnection(LinkHost& host, net::Loop& loop, Use use)
    : state_{.host = host,
             .loop = loop,
             .stats = host.stats(),
             .source = *this,
             .dialer = Dialer(loop, *this),
             .use = use} {}

void LinkConnection::follow_backoff() {
  const PoolOptions& options = state_.host.options();
  if (state_.dialer.backoff().set_limits(options.backoff_min, backoff_max(options)) &&
      !state_.dialer.has_socket() && state_.dialer.will_wake()) {
    state_.dialer.wake_after(state_.dialer.backoff().wait(state_.host.random()));
  }
}

Failure LinkConnection::explain_attempt(FailureKind refusal) const {
  const bool is_of_attempt = refusal == FailureKind::Down || refusal == FailureKind::ConnectRefused;
  if (is_of_attempt && error_ == EMFILE) {
    return {.kind = FailureKind::ConnectRefused, .error = EMFILE};
  }
  if (is_of_attempt && is_lockout(refusal_)) {
    return handshake_failure(refusal_, {});
  }
  return {.kind = refusal};
}

std::optional<FailureKind> LinkConnection::prepare() {
  if (stage() == Stage::Idle) {
    check(Greeting::Step::Ping, state_.is_redis() ? kRedisQuestion : kMemcacheQuestion);
    return std::nullopt;
  }
  if (!state_.dialer.has_socket() && state_.is_retired) {
    return FailureKind::Draining;
  }
  if (is_lockout(refusal_) && state_.host.greeting().password.version() != password_version_) {
    refusal_ = GreetingRefusal::None;  // The server has not seen this password yet.
    clear_backoff();
  }
  if (state_.dialer.backoff().is_failing()) {
    // After a failure, the link reconnects whether or not a request waits for it.
    // No call overtakes those that still wait.
    const bool may_wait = (state_.host.awaits_return() || !state_.calls.empty()) &&
                          refusal_ != GreetingRefusal::NotInSync;
    return may_wait ? std::nullopt : std::optional(FailureKind::Down);
  }
  if (!state_.dialer.has_socket()) {
    if (!state_.host.destination().address.is_set()) {
      return FailureKind::Unresolved;
    }
    if (stage() == Stage::Down) {
      connect();
    }
    if (stage() == Stage::Down && !state_.host.awaits_return()) {
      return FailureKind::ConnectRefused;
    }
  }
  return std::nullopt;
}

void LinkConnection::connect() {
  // Only shared links wait for connect_rate. The others connect at once, but still count against
  // it.
  const base::Nanos wait =
      stage() == Stage::Preparing ? base::Nanos(0) : state_.host.reserve_connection();
  if (wait.count() != 0 && state_.use == Use::Shared) {
    state_.dialer.prepare();
    state_.dialer.wake_after(wait);
    return;
  }
  const base::Millis confirm_max = state_.limits.reply.count() == 0
                                       ? base::Millis(0)
                                       : std::max(state_.limits.reply, kConfirmMin);
  const base::Millis connect_max = state_.host.options().connect_timeout;
  const auto dialed = state_.dialer.dial(
      state_.host.destination(),
      // A pinned link uses keepalive, so that a blocked client learns when its server is gone.
      net::ConnectOptions{
          .keepalive = state_.host.options().tcpkeepalive || state_.use == Use::Pinned,
          .confirm_max = confirm_max,
          .time_max = state_.limits.queue.count() == 0
                          ? connect_max
                          : std::min(connect_max, state_.limits.queue)},
      connect_max);
  if (!dialed) {
    const bool lacks_descriptor = dialed.error().code() == base::ErrorCode::Exhausted;
    fail(Failure{.kind = FailureKind::ConnectRefused,
                 .error = lacks_descriptor ? EMFILE : 0,
                 .may_have_run = false});
    return;
  }
  if (state_.use == Use::Shared || (state_.use == Use::Exclusive && state_.host.keeps_uploads())) {
    state_.dialer.stream().keep_sent(state_.kept);
  }
  // A paused upload resumes when its unsent bytes have fallen to half of the window.
  state_.dialer.stream().set_drain_notice(state_.use == Use::Exclusive ? kUploadWindowBytes : 0);
  proof_ = Proof::ByNextReply;
  state_.kept_from = state_.answered_to;
  greet();
}

/// The first bytes of a connection are those of the greeting, if there is one.
void LinkConnection::greet() {
  const Greeting& greeting = state_.host.greeting();
  steps_ = greeting.steps;
  step_count_ = greeting.step_count;
  step_ = 0;
  password_version_ = greeting.password.version();
  ask(greeting.bytes());
  if (checks_login_ && greeting.empty()) {
    add_step(Greeting::Step::MemcachedCheck, kLoginCheck);
  }
  if (state_.is_redis() && state_.host.options().on_return == OnReturn::Flush) {
    add_step(Greeting::Step::Run, kRunQuestion);
  }
  if (state_.is_redis() && state_.host.awaits_return()) {
    // A server that has just started may still be loading its data.
    add_step(Greeting::Step::Ping, kRedisQuestion);
  }
}

void LinkConnection::add_step(Greeting::Step step, std::string_view question) {
  steps_.at(step_count_++) = step;
  ask(question);
}

/// Checks that the server wants no login before it gets a `set` that resembles one. The check costs
/// a round trip, so a link makes it only after it has seen such a request.
void LinkConnection::guard_against_login(std::string_view request) {
  if (checks_login_ || !state_.host.greeting().empty() || !resembles_memcached_login(request)) {
    return;
  }
  checks_login_ = true;
  if (stage() == Stage::Connecting && step_count_ == 0) {
    add_step(Greeting::Step::MemcachedCheck, kLoginCheck);
  } else if (state_.dialer.is_up() && state_.inflight == 0) {
    check(Greeting::Step::MemcachedCheck, kLoginCheck);
  } else if (state_.dialer.is_up()) {
    state_.output = &state_.held;  // The first reply to the calls in flight serves as the check.
  }
}

void LinkConnection::send_held() {
  state_.dialer.stream().output().splice(state_.dialer.stream().blocks(), state_.held);
  state_.dialer.stream().mark_dirty();
  state_.output = &state_.dialer.stream().output();
}

/// Holds calls back until the server has answered `question` on the open connection. For example, a
/// connection that was idle for long may have died silently.
void LinkConnection::check(Greeting::Step step, std::string_view question) {
  state_.stats.links_up.sub(1);
  reset_deadline(false);
  step_count_ = step_ = 0;
  state_.output = &state_.held;
  add_step(step, question);
  // Use at most half of the waiting call's timeout, so that there is time to reconnect.
  const base::Millis connect_max = state_.host.options().connect_timeout;
  const base::Millis half = state_.limits.queue / 2;
  state_.dialer.check(half.count() == 0 ? connect_max : std::min(half, connect_max));
}

/// Sends bytes that belong to no call, such as a greeting.
void LinkConnection::ask(std::string_view bytes) {
  state_.dialer.stream().write(bytes);
  state_.kept_from -= bytes.size();
}

void LinkConnection::preconnect() {
  if (stage() == Stage::Down && !state_.dialer.backoff().is_failing() && !state_.is_retired &&
      state_.host.destination().address.is_set()) {
    connect();
  }
}

void LinkConnection::clear_backoff() {
  if (state_.dialer.backoff().is_failing() && !state_.dialer.has_socket()) {
    state_.dialer.backoff().on_success();
    state_.dialer.close();
    if (!state_.calls.empty()) {
      preconnect();
    }
  }
}

void LinkConnection::rest() {
  if (state_.dialer.is_connected() && state_.calls.empty()) {
    state_.dialer.backoff().on_success();
    close_stream();
  }
}

void LinkConnection::retire() {
  state_.is_retired = true;
  if (state_.calls.empty()) {
    close_stream();
  } else if (!state_.dialer.has_socket()) {
    shut(FailureKind::Draining);
  }
}

void LinkConnection::shut(FailureKind kind) {
  fail(Failure{.kind = kind, .error = 0, .may_have_run = state_.dialer.is_connected()});
}

void LinkConnection::on_connected() {
  if (step_count_ == 0) {
    on_up();
  }
}

void LinkConnection::on_up() {
  // If the server has missed a delete, a read could return the deleted value. The calls fail,
  // unless they wait for a server whose keys would otherwise be diverted.
  for (const Call* call = state_.host.is_withheld() ? state_.calls.front() : nullptr;
       call != nullptr; call = call->next_at_target) {
    if (!passes_withheld(*call)) {
      state_.dialer.backoff().on_success();
      const bool may_wait = state_.host.options().diversion.is_on() && state_.host.awaits_return();
      fail(Failure{.kind = may_wait ? FailureKind::Down : FailureKind::Draining,
                   .detail = kWithheld.detail,
                   .is_of_request = true});
      return;
    }
  }
  KVF_CHECK(step_ == step_count_);  // A call would otherwise get a step's reply.
  const bool is_new = stage() == Stage::Connecting;
  send_held();
  state_.stats.links_up.add(1);
  state_.stats.connects.add(is_new ? 1 : 0);
  state_.dialer.set_up();
  on_ready(is_new);
}

void LinkConnection::on_closed(int error) {
  if (error == ECONNRESET && state_.dialer.has_socket()) {
    state_.stats.links_ended.add(1);
  }
  if (state_.dialer.is_connected() && state_.inflight == 0 && has_lasted()) {
    // The server has closed an idle connection. That is not a failure, and the next call
    // reconnects.
    state_.dialer.backoff().on_success();
    close_stream();
    state_.host.on_link_lost();
    report_empty();
    return;
  }
  // The calls wait for the new address, as they do for a restart. They wait only once, because a
  // name that no longer exists may never get one.
  if (error == net::kAddressLost && error_ != net::kAddressLost) {
    state_.host.on_link_lost();
  }
  if (stage() == Stage::Connecting) {
    fail(Failure{
        .kind = error == ETIMEDOUT ? FailureKind::ConnectTimeout : FailureKind::ConnectRefused,
        .error = error,
        .may_have_run = false});
  } else if (state_.dialer.has_socket()) {
    fail(Failure{.kind = FailureKind::Closed, .error = error, .may_have_run = true});
  }
}

bool LinkConnection::has_lasted() const {
  return state_.dialer.is_proven() ||
         state_.loop.now() - state_.dialer.connected_at() >= state_.host.options().backoff_max;
}

void LinkConnection::take_greeting_reply(const ReplyChunk& chunk, std::string_view bytes) {
  if (chunk.is_first) {
    const GreetingRefusal refusal = greeting_refusal(step(), bytes);
    if (refusal != GreetingRefusal::None) {
      fail(handshake_failure(refusal, bytes));
      return;
    }
    if (step() == Greeting::Step::Hello) {
      state_.host.on_version_told(!memcache::is_error(chunk.code));
    }
  }
  if (step() == Greeting::Step::Run && !admits_run(chunk, bytes)) {
    if (!state_.dialer.backoff().is_failing()) {
      state_.host.on_link_lost();  // The calls wait for the flush as they do for a restart.
    }
    Failure failure = handshake_failure(GreetingRefusal::NotReady, {});
    failure.is_of_request = true;
    fail(failure);
  } else if (chunk.is_last && ++step_ == step_count_) {
    on_up();
  }
}

bool LinkConnection::admits_run(const ReplyChunk& chunk, std::string_view bytes) {
  if (chunk.is_first) {
    run_info_.clear();
  }
  run_info_ += bytes.substr(0, kRunInfoBytesMax - run_info_.size());
  return !chunk.is_last || state_.host.admits_run(std::exchange(run_info_, {}));
}

void LinkConnection::on_sign_of_life() {
  proof_ = proof_ == Proof::ByReplyAfterNext ? Proof::ByNextReply : Proof::Given;
  state_.dialer.set_proven();
  if (state_.is_holding()) {
    send_held();
  }
  if (proof_ == Proof::Given) {
    state_.host.on_link_proven();
  }
}

void LinkConnection::fail(const Failure& failure, bool is_front_damaged) {
  // A rejected login is the server's failure, whereas a failed check only shows a stale connection.
  const bool is_rejected = !state_.is_redis() && is_lockout(failure.refusal);
  const bool was_checking = stage() == Stage::Checking && !is_rejected;
  const bool was_usable =
      was_checking || (state_.dialer.is_connected() && has_lasted() && !is_rejected);
  if (is_rejected) {
    checks_login_ = true;
  }
  error_ = failure.error;
  refusal_ = failure.refusal;
  LostCalls lost(state_);
  close_stream();
  const bool is_ours = failure.kind != FailureKind::Draining && !state_.is_retired;
  if (is_ours && failure.error != ETIMEDOUT && failure.error != ECONNRESET) {
    state_.stats.links_failed.add(1);
  }
  if (is_ours && was_usable) {
    state_.host.on_link_lost();
  } else if (is_ours) {
    back_off(state_, refusal_);
  }
  if (is_ours && !was_checking) {
    state_.host.on_link_failed(failure);
  }
  const bool had_calls = lost.take_calls();
  // Calls do not wait for a server that rejects the login, or for a replica's full sync.
  const bool is_declined =
      is_lockout(failure.refusal) || failure.refusal == GreetingRefusal::NotInSync;
  const bool has_future = is_ours && !is_declined && state_.host.wants_reconnect() &&
                          (!state_.dialer.backoff().is_failing() || state_.host.awaits_return());
  if (has_future && had_calls) {
    lost.retry(is_front_damaged);
    if (!state_.calls.empty()) {
      preconnect();
      reset_deadline(true);
    }
  }
  lost.fail(failure);
  if (had_calls && state_.calls.empty()) {
    report_empty();
  }
}

void LinkConnection::doubt_server(const Failure& failure, bool is_in_reply) {
  proof_ = std::max(proof_, is_in_reply ? Proof::ByReplyAfterNext : Proof::ByNextReply);
  state_.host.on_link_failed(failure);
}

void LinkConnection::close_stream() {
  if (state_.dialer.is_connected()) {
    state_.stats.links_up.sub(1);
    state_.held.clear();  // Any held bytes belong to calls that have failed or timed out.
  }
  state_.dialer.close();
  state_.reply = LinkState::Reply::None;
  state_.flow = LinkState::Flow::Running;
  state_.is_discarding = false;
  if (state_.late != nullptr) {
    state_.inflight -= static_cast<std::uint32_t>(state_.late->size());
    state_.late->clear();
  }
  state_.output = &state_.held;
  state_.kept.clear();
  on_stream_closed();
}

void LinkConnection::on_wait_over() {
  if (refusal_ == GreetingRefusal::NotInSync && stage() == Stage::Down) {
    // End the back-off, because the server may have become a primary. The link reconnects only
    // when a call needs it.
    state_.dialer.backoff().on_success();
  } else if (!state_.is_retired && state_.host.wants_reconnect()) {
    connect();
  } else if (stage() == Stage::Preparing) {
    shut(FailureKind::Draining);  // The backend was taken out of use meanwhile.
  }
}

void LinkConnection::on_too_slow() {
  fail(Failure{.kind = FailureKind::ConnectTimeout, .error = ETIMEDOUT, .may_have_run = false});
}

}  // namespace kvferry::backend

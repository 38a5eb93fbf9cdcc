#include "proxy/pool/redis/pubsub/subscriber_feed.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "core/base/check.h"
#include "core/net/tls_context.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/backend/server_credentials.h"
#include "proxy/pool/redis/fleet/displacement.h"

namespace kvferry::pool {

namespace {

using Phase = Tap::Phase;

constexpr std::array<std::string_view, call::kChannelKinds> kSubscribe = {"SUBSCRIBE", "PSUBSCRIBE",
                                                                          "SSUBSCRIBE"};
constexpr std::array<std::string_view, call::kChannelKinds> kUnsubscribe = {
    "UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE"};
/// No reply to a greeting is this long.
constexpr std::size_t kGreetingLineBytesMax = std::size_t{64} * 1024;

/// Whether `before` and `now` have the same TLS settings. Reloaded certificate files do not count,
/// because they apply only to new connections.
bool is_same_tls(const net::TlsContextPtr& before, const net::TlsContextPtr& now) {
  return (before == nullptr) == (now == nullptr) &&
         (before == nullptr || before->options() == now->options());
}

}  // namespace

SubscriberFeed::SubscriberFeed(FeedHost& host, net::Loop& loop, RedisBackend& backend,
                               std::uint64_t random_seed)
    : host_(host),
      loop_(loop),
      backend_(backend),
      dialer_(loop, *this, {options().backoff_min, options().backoff_max}),
      sync_task_(net::Task::Callback::to<&SubscriberFeed::sync>(this)),
      go_on_task_(net::Task::Callback::to<&SubscriberFeed::go_on>(this)),
      random_state_(random_seed | 1) {}

SubscriberFeed::~SubscriberFeed() {
  KVF_CHECK(taps_.empty());
}

backend::Greeting SubscriberFeed::greeting() const {
  return backend::redis_greeting(backend::login_of(options(), backend_.server()),
                                 resp::Version::Two, 0);
}

bool SubscriberFeed::wants_connection() {
  for (Tap* tap = taps_.front(); tap != nullptr; tap = taps_.next(*tap)) {
    if (tap->is_wanted) {
      return true;
    }
  }
  return false;
}

void SubscriberFeed::update(Tap& tap) {
  if (!tap.is_listed()) {
    taps_.push_back(tap);
  }
  if (!tap.has_work()) {
    work_.push_back(tap);
  }
  if (dialer_.is_up()) {
    loop_.defer(sync_task_);
  } else if (dialer_.stage() == Stage::Down && !dialer_.will_wake() && tap.is_wanted) {
    connect();
  }
}

std::optional<backend::Failure> SubscriberFeed::refusal() const {
  if (!backend_.address().is_set()) {
    return backend::Failure{.kind = call::FailureKind::Unresolved};
  }
  if (dialer_.stage() == Stage::Down && dialer_.will_wake() && dialer_.backoff().is_failing() &&
      !awaits_return()) {
    return backend::Failure{.kind = call::FailureKind::Down};
  }
  return std::nullopt;
}

void SubscriberFeed::follow_options() {
  dialer_.backoff().set_limits(options().backoff_min, options().backoff_max);
  if (dialer_.stage() != Stage::Down) {
    const backend::Backend::Setup& setup = backend_.setup();
    const bool is_same =
        setup.address == address_ && is_same_tls(tls_, setup.tls) && greeting() == greeting_;
    if (!is_same) {
      fail(backend::Failure{.kind = call::FailureKind::Draining});
    }
  } else if (dialer_.will_wake() && wants_connection() && !backend_.shared_health()->is_down()) {
    connect();  // A new address or a passed health check ends the back-off.
  }
}

void SubscriberFeed::shut() {
  close_stream();
  sent_.clear();
  while (work_.pop_front() != nullptr) {
  }
  while (Tap* tap = taps_.pop_front()) {
    tap->phase = Phase::Absent;
  }
}

void SubscriberFeed::connect() {
  const backend::Backend::Setup& setup = backend_.setup();
  if (!setup.address.is_set()) {
    dialer_.back_off(backend::next_random(random_state_));
    return;
  }
  const base::Millis timeout = options().connect_timeout;
  if (!dialer_.dial({setup.address, setup.tls, setup.server.host},
                    {.keepalive = true, .time_max = timeout}, timeout)) {
    // The timer reports the failure, because the caller is still requesting the connection.
    dialer_.prepare();
    dialer_.wake_after({});
    return;
  }
  address_ = setup.address;
  tls_ = setup.tls;
  greeting_ = greeting();
  greeted_ = 0;
  if (!greeting_.empty()) {
    dialer_.stream().write(greeting_.bytes());
  }
}

void SubscriberFeed::on_connected() {
  if (greeting_.empty()) {
    on_up();
  }
}

void SubscriberFeed::on_up() {
  dialer_.set_up();
  has_failed_ = false;
  backend_.stats().connects.add(1);
  backend_.stats().links_up.add(1);
  is_heard_ = is_asked_ = false;
  dialer_.wake_after(kFeedSilenceMax);
  loop_.defer(sync_task_);
}

void SubscriberFeed::close_stream() {
  if (dialer_.is_up()) {
    backend_.stats().links_up.sub(1);
  }
  dialer_.close();
  sync_task_.cancel();
  go_on_task_.cancel();
  reader_.restart();
  has_a_break_ = false;
  deliveries_ = 0;
}

/// Closes the connection, schedules the next attempt, and reports the loss to the host.
void SubscriberFeed::fail(const backend::Failure& failure) {
  const bool was_proven = dialer_.is_proven();
  has_failed_ = true;
  close_stream();
  sent_.clear();
  for (Tap* tap = taps_.front(); tap != nullptr; tap = taps_.next(*tap)) {
    tap->phase = Phase::Absent;
    if (!tap->has_work()) {
      work_.push_back(*tap);
    }
  }
  if (was_proven) {
    awaited_until_ = loop_.now() + options().restart_wait;
  }
  // A connection that has worked is replaced at once. Otherwise the feed backs off, and new
  // channels are refused meanwhile.
  const base::Millis wait_min =
      backend::is_lockout(failure.refusal) ? backend::kCredentialsRetryMin : base::Millis(0);
  if (was_proven || failure.kind == call::FailureKind::Draining) {
    dialer_.wake_after(wait_min);
  } else {
    dialer_.back_off(backend::next_random(random_state_), wait_min);
  }
  if (failure.kind != call::FailureKind::Draining) {
    backend_.note_failure(failure);
  }
  host_.on_feed_lost(*this, failure);
}

/// Subscribes the taps that are wanted but absent, and unsubscribes those that are no longer
/// wanted.
void SubscriberFeed::sync() {
  std::array<std::vector<Tap*>, 2 * call::kChannelKinds> groups;
  while (Tap* tap = work_.pop_front()) {
    const bool is_missing = tap->phase == Phase::Absent && tap->is_wanted;
    const bool is_idle = tap->phase == Phase::Present && !tap->is_wanted;
    if (!is_missing && !is_idle) {
      continue;  // The tap is in the wanted state, or has a command in flight.
    }
    // A node of a cluster refuses a command with shard channels of several slots.
    if (tap->is_alone || (tap->channel.kind == call::ChannelKind::Shard && is_of_cluster())) {
      std::vector<Tap*> only = {tap};
      send(only);
      continue;
    }
    const auto kind = static_cast<std::size_t>(tap->channel.kind);
    std::vector<Tap*>& group = groups[is_missing ? kind : kind + call::kChannelKinds];
    group.push_back(tap);
    if (group.size() == kTapsPerCommand) {
      send(group);
    }
  }
  for (std::vector<Tap*>& group : groups) {
    if (!group.empty()) {
      send(group);
    }
  }
}

/// Sends one command for `taps`, which must have the same kind and phase, and clears the vector.
void SubscriberFeed::send(std::vector<Tap*>& taps) {
  const bool subscribes = taps.front()->phase == Phase::Absent;
  const auto kind = static_cast<std::size_t>(taps.front()->channel.kind);
  std::vector<std::string_view> words = {subscribes ? kSubscribe[kind] : kUnsubscribe[kind]};
  for (Tap* const tap : taps) {
    words.push_back(tap->channel.name);
    tap->phase = subscribes ? Phase::Asked : Phase::Leaving;
  }
  std::string bytes;
  resp::append_request(words, bytes);
  const bool is_fenced =
      !subscribes && taps.front()->channel.kind == call::ChannelKind::Shard && is_of_cluster();
  if (is_fenced) {
    bytes += resp::kPingRequest;
  }
  backend_.stats().bytes_sent.add(bytes.size());
  dialer_.stream().write(bytes);
  sent_.push_back(Command{.taps = std::exchange(taps, {}), .is_fenced = is_fenced});
}

void SubscriberFeed::ping() {
  dialer_.stream().write(resp::kPingRequest);
  sent_.push_back(Command{});
}

void SubscriberFeed::on_data(std::string_view bytes) {
  backend_.stats().bytes_received.add(bytes.size());
  is_heard_ = true;
  dialer_.feed(bytes, [this](std::string_view view) { return deliver(view); });
}

/// Takes whole frames from the front of `bytes`; returns how many bytes they are.
std::size_t SubscriberFeed::deliver(std::string_view bytes) {
  std::size_t taken = 0;
  while (taken < bytes.size() && !has_a_break_) {
    if (dialer_.is_cut()) {
      return bytes.size();  // The connection failed meanwhile, so the rest is discarded.
    }
    const std::string_view rest = bytes.substr(taken);
    if (dialer_.stage() == Stage::Connecting) {
      const std::size_t part = take_greeting_reply(rest);
      if (part == 0) {
        break;
      }
      taken += part;
      continue;
    }
    const PushReader::Outcome parsed = reader_.next(rest);
    if (parsed.is_need_more()) {
      break;
    }
    if (parsed.is_failed() || !take(parsed.value(), rest)) {
      fail(backend::Failure{
          .kind = call::FailureKind::BadReply, .may_have_run = true, .evidence = rest});
      return bytes.size();
    }
    taken += parsed.value().size_bytes;
  }
  return dialer_.is_cut() ? bytes.size() : taken;
}

/// Returns the number of bytes consumed, or 0 if the line is incomplete.
std::size_t SubscriberFeed::take_greeting_reply(std::string_view bytes) {
  const std::size_t end = bytes.find("\r\n");
  if (end == std::string_view::npos && bytes.size() < kGreetingLineBytesMax) {
    return 0;
  }
  const backend::GreetingRefusal refusal =
      backend::greeting_refusal(greeting_.steps[greeted_], bytes);
  if (end == std::string_view::npos || refusal != backend::GreetingRefusal::None) {
    fail(backend::handshake_failure(refusal, bytes));
    return bytes.size();
  }
  if (++greeted_ == greeting_.step_count) {
    on_up();
  }
  return end + 2;
}

/// Returns false if the frame is unexpected.
bool SubscriberFeed::take(const PushFrame& frame, std::string_view bytes) {
  switch (frame.verb) {
    case PushFrame::Verb::Message:
      if (frame.size_bytes >= net::kDirectBytesMin) [[unlikely]] {
        dialer_.stream().expect_large_input();
      }
      deliveries_ += host_.on_feed_message(*this, frame, bytes.substr(0, frame.size_bytes));
      if (deliveries_ >= kDeliveriesPerTurn) {
        has_a_break_ = true;
        dialer_.stream().pause_reading();
        loop_.defer(go_on_task_);
      }
      return true;
    case PushFrame::Verb::Subscribed:
      return take_answer(frame);
    case PushFrame::Verb::Unsubscribed:
      if (frame.kind == call::ChannelKind::Shard && is_of_cluster()) {
        host_.on_shard_channel_moved(*this, frame.name);
        return true;
      }
      return take_answer(frame);
    case PushFrame::Verb::Pong:
      if (!sent_.empty() && sent_.front().is_fenced) {
        end_fence();
        return true;
      }
      if (sent_.empty() || !sent_.front().taps.empty()) {
        return false;
      }
      sent_.pop_front();
      return true;
    case PushFrame::Verb::Error:
      break;
  }
  return take_refusal(frame.name);
}

/// Handles the server's confirmation of the next tap in the oldest command.
bool SubscriberFeed::take_answer(const PushFrame& frame) {
  if (sent_.empty() || sent_.front().taps.empty()) {
    return false;
  }
  Command& command = sent_.front();
  Tap& tap = *command.taps[command.answered];
  const bool is_there = frame.verb == PushFrame::Verb::Subscribed;
  if (tap.channel.kind != frame.kind || tap.channel.name != frame.name ||
      tap.phase != (is_there ? Phase::Asked : Phase::Leaving)) {
    return false;
  }
  if (++command.answered == command.taps.size()) {
    sent_.pop_front();
  }
  tap.phase = is_there ? Phase::Present : Phase::Absent;
  if (tap.is_wanted != is_there) {
    update(tap);  // The wanted state changed while the command was in flight.
  }
  if (!is_there) {
    host_.on_tap_absent(tap);
    return true;
  }
  tap.is_alone = false;
  if (!dialer_.is_proven()) {
    dialer_.set_proven();
    backend_.note_well();
  }
  host_.on_tap_present(tap);
  return true;
}

void SubscriberFeed::end_fence() {
  Tap& tap = *sent_.front().taps.front();
  sent_.pop_front();
  tap.phase = Phase::Absent;
  if (tap.is_wanted) {
    update(tap);
  }
  host_.on_tap_absent(tap);
}

/// Handles an error that refuses the oldest command as a whole. If that named several channels,
/// they are retried one by one, because the pool's user may lack the permission for only some.
bool SubscriberFeed::take_refusal(std::string_view line) {
  if (sent_.empty()) {
    return false;
  }
  if (sent_.front().is_fenced) {
    // An error about the slot answers SUNSUBSCRIBE, and any other one answers PING.
    if (displacement_of(options(), line) == Displacement::None) {
      end_fence();
    }
    return true;
  }
  const Command command = std::move(sent_.front());
  sent_.pop_front();
  if (command.taps.empty()) {
    return true;  // The server has refused PING, which still shows that it is alive.
  }
  if (command.answered != 0 || command.taps.front()->phase != Phase::Asked) {
    return false;
  }
  for (Tap* const tap : command.taps) {
    tap->phase = Phase::Absent;
    if (!tap->is_wanted) {
      host_.on_tap_absent(*tap);
    } else if (command.taps.size() == 1) {
      host_.on_tap_refused(*tap, line);
    } else {
      tap->is_alone = true;
      update(*tap);
    }
  }
  return true;
}

/// Resumes delivery after the feed has yielded to the other connections.
void SubscriberFeed::go_on() {
  has_a_break_ = false;
  deliveries_ = 0;
  if (dialer_.feed({}, [this](std::string_view view) { return deliver(view); }) && !has_a_break_) {
    dialer_.stream().resume_reading();
  }
}

void SubscriberFeed::on_closed(int error) {
  if (dialer_.is_up() && taps_.empty()) {
    close_stream();
  } else if (dialer_.is_up()) {
    fail(backend::Failure{.kind = call::FailureKind::Closed, .error = error, .may_have_run = true});
  } else if (dialer_.stage() == Stage::Connecting) {
    fail(backend::Failure{.kind = error == ETIMEDOUT ? call::FailureKind::ConnectTimeout
                                                     : call::FailureKind::ConnectRefused,
                          .error = error});
  }
}

void SubscriberFeed::on_wait_over() {
  if (dialer_.stage() == Stage::Preparing) {
    fail({.kind = call::FailureKind::ConnectRefused, .error = EMFILE});
  } else if (wants_connection()) {
    connect();
  }
}

void SubscriberFeed::on_too_slow() {
  on_closed(ETIMEDOUT);
}

/// Checks whether the server has been silent.
void SubscriberFeed::on_wake() {
  if (taps_.empty()) {
    close_stream();
    return;
  }
  if (!is_heard_ && is_asked_) {
    fail(backend::Failure{
        .kind = call::FailureKind::Timeout, .error = ETIMEDOUT, .may_have_run = true});
    return;
  }
  is_asked_ = !is_heard_;
  is_heard_ = false;
  if (is_asked_) {
    ping();
  }
  dialer_.wake_after(kFeedSilenceMax);
}

}  // namespace kvferry::pool

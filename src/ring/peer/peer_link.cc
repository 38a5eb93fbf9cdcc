#include "ring/peer/peer_link.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "core/base/check.h"
#include "core/base/prefetch.h"
#include "core/base/result.h"
#include "core/call/target.h"
#include "core/call/tracer.h"
#include "core/net/tls_filter.h"

namespace kvferry::ring {

namespace {

/// When a connection that has lasted this long is lost, the link reconnects at once, without a
/// back-off.
constexpr base::Millis kProvenTime{1'000};

/// A peer is late while its oldest unanswered request is older than this.
constexpr base::Millis kLateReplyAge{100};
/// An estimate of the memory that the sender of an unanswered request keeps for it.
constexpr std::size_t kUnansweredRequestBytes = 1024;
/// A link's backlog (its unsent output plus the memory for its unanswered requests) may always
/// reach this size, even if the peer replies slowly or the node is short of memory.
constexpr std::size_t kBacklogBytesMin = std::size_t{1} << 20;
/// While a peer replies slowly, the link's unsent output and unanswered requests may together use
/// `memory_limit` divided by this number.
constexpr std::size_t kBacklogShares = 8;

/// Whether the byte `type` begins a RESP2 reply. Nodes query each other in RESP2, and a RESP3 reply
/// is rejected because a RESP2 client could not read it.
constexpr bool is_version_two(char type) noexcept {
  return type == '$' || type == '+' || type == ':' || type == '*' || type == '-';
}

}  // namespace

PeerLink::PeerLink(PeerLinkHost& host, net::Loop& loop, PeerStats& stats, PeerLinkOptions options,
                   std::uint64_t random_seed)
    : host_(host),
      loop_(loop),
      stats_(stats),
      options_(std::move(options)),
      dialer_(loop, *this, {options_.backoff_min, options_.backoff_max}),
      random_state_(random_seed | 1) {}

PeerLink::~PeerLink() {
  KVF_CHECK(waiting_.empty());
  close_stream();
}

void PeerLink::start() {
  if (!dialer_.has_socket() && !dialer_.will_wake()) {
    dialer_.wake_at(loop_.now());
  }
}

void PeerLink::stop() {
  close_stream();
  fail_waiting();
}

void PeerLink::abandon(std::string_view reason) {
  if (dialer_.is_up()) {
    lose(reason);
  }
}

void PeerLink::retry_soon() {
  if (!dialer_.is_up() && dialer_.will_wake()) {
    dialer_.backoff().on_success();
  }
  if (!dialer_.has_socket() && dialer_.will_wake()) {
    dialer_.wake_at(
        std::min(dialer_.wakes_at(), std::max(loop_.now(), attempted_at_ + options_.backoff_min)));
  }
}

void PeerLink::on_wait_over() {
  attempted_at_ = loop_.now();
  last_error_ = 0;
  tls_fault_ = PeerTlsFault::None;
  has_input_ = false;
  const PeerWire::Options wire_options{.role = PeerWire::Role::Dials,
                                       .ring_key = options_.ring_key.get(),
                                       .buffer_bytes = options_.buffer_bytes,
                                       .has_messages = options_.has_messages};
  MessageMeter& meter =
      options_.is_redis ? static_cast<MessageMeter&>(redis_meter_) : memcache_meter_;
  meter.restart();
  wire_ = std::make_unique<PeerWire>(wire_options, meter);
  resyncs_ = 0;
  if (options_.ring_key != nullptr) {
    if (const auto begun = wire_->start_encrypting(); !begun) {
      lose(begun.error().text());
      return;
    }
  }
  const net::ConnectOptions socket{
      .keepalive = true,
      .confirm_max = std::max(options_.confirm_max, options_.connect_timeout),
      .time_max = options_.connect_timeout};
  if (const auto dialed = dialer_.dial({options_.address, options_.tls, options_.host}, socket,
                                       options_.connect_timeout);
      !dialed) {
    lose(dialed.error().text());
  }
}

void PeerLink::on_connected() {
  dialer_.set_up();
  timeouts_in_row_ = 0;
  silent_since_.reset();
  stats_.connects.add(1);
  stats_.links_up.add(1);
  host_.on_peer_up(*this);
}

void PeerLink::close_stream() {
  if (dialer_.is_up()) {
    stats_.links_up.sub(1);
  }
  dialer_.close();
}

/// Closes the connection or abandons the attempt, fails its requests, and schedules a reconnect.
void PeerLink::lose(std::string_view reason, bool is_unreachable) {
  const bool was_proven = dialer_.is_up() && loop_.now() - dialer_.connected_at() >= kProvenTime;
  close_stream();
  stats_.failures.add(1);
  if (was_proven) {
    dialer_.backoff().on_success();
    dialer_.wake_at(loop_.now());
  } else {
    dialer_.back_off(backend::next_random(random_state_), {},
                     is_unreachable ? options_.unreachable_backoff_max : base::Millis::max());
  }
  host_.on_peer_lost(*this, reason);
  fail_waiting();
}

void PeerLink::fail_waiting() {
  // A failure callback may send a new request. The link is down and refuses it, so this loop ends.
  while (!waiting_.empty()) {
    call::Call* const call = waiting_.front().call;
    waiting_.pop_front();
    if (call != nullptr) {
      --unanswered_count_;
      fail_call(*call, Failure::Lost, options_.is_redis);
    }
  }
}

bool PeerLink::is_full() {
  const std::size_t unsent_bytes = dialer_.stream().output_bytes();
  if (waiting_.size() >= options_.waiting_max || unsent_bytes >= options_.output_bytes_max) {
    return true;
  }
  const std::size_t backlog_bytes = unsent_bytes + (unanswered_count_ * kUnansweredRequestBytes);
  if (backlog_bytes < kBacklogBytesMin) [[likely]] {
    return false;
  }
  const bool is_late =
      loop_.now() - (waiting_.empty() ? caught_up_at_ : waiting_.front().sent_at) > kLateReplyAge;
  const base::MemoryBudget& budget = loop_.blocks().budget();
  const std::size_t limit = budget.limit_bytes();
  if (!is_late || limit == 0) {
    return false;
  }
  const bool exceeds_share = backlog_bytes >= limit / kBacklogShares;
  return exceeds_share || budget.used_bytes() >= limit - (limit / 4);
}

std::optional<Failure> PeerLink::send(call::Call& call, dnode::FrameType type,
                                      std::string_view request, base::Millis time_max) {
  if (!dialer_.is_up() || is_full()) {
    return Failure::NotConnected;
  }
  const base::SteadyTime deadline = loop_.now() + time_max;
  const std::uint64_t id = waiting_.next_number();
  waiting_.emplace_back() = {.call = &call, .sent_at = loop_.now(), .deadline = deadline};
  ++unanswered_count_;
  dnode::FrameHeader header{.id = id, .type = type, .is_same_dc = options_.is_same_dc};
  if (call.origin.trace != 0) [[unlikely]] {
    const std::string_view traceparent =
        call::trace_call(call, call::Callee::Peer, options_.address.to_string());
    // The trace context is sent only without encryption, because the receiver of an encrypted frame
    // would read the data field as a new session key.
    if (!traceparent.empty() && options_.ring_key == nullptr) {
      header.data = traceparent;
    }
  }
  wire_->write(header, request, loop_.blocks(), dialer_.stream().output());
  dialer_.stream().mark_dirty();
  stats_.requests.add(1);
  stats_.request_bytes.add(request.size());
  if (!dialer_.will_wake() || deadline < dialer_.wakes_at()) {
    dialer_.wake_at(deadline);
  }
  return std::nullopt;
}

bool PeerLink::admits_post(std::size_t bytes) {
  const std::size_t unsent_bytes = dialer_.stream().output_bytes();
  std::size_t unsent_bytes_max = options_.output_bytes_max;
  if (unsent_bytes < kBacklogBytesMin) [[likely]] {
    caught_up_at_ = loop_.now();
  } else if (const std::size_t limit = loop_.blocks().budget().limit_bytes();
             limit != 0 && loop_.now() - caught_up_at_ > kLateReplyAge) {
    unsent_bytes_max = std::min(unsent_bytes_max, limit / kBacklogShares);
  }
  if (unsent_bytes < unsent_bytes_max) {
    // Leave room after this message, so that one large message cannot block the small
    // acknowledgements that follow it.
    post_ceiling_bytes_ = unsent_bytes + bytes + kBacklogBytesMin;
  }
  return unsent_bytes + bytes <= post_ceiling_bytes_;
}

bool PeerLink::post(std::string_view payload) {
  if (!dialer_.is_up()) {
    return false;
  }
  const bool has_valid_size = !payload.empty() && payload.size() <= kConvergenceMessageBytesMax;
  if (!has_valid_size || !admits_post(payload.size())) {
    return false;
  }
  wire_->write({.type = dnode::FrameType::Post, .is_same_dc = options_.is_same_dc}, payload,
               loop_.blocks(), dialer_.stream().output());
  dialer_.stream().mark_dirty();
  stats_.requests.add(1);
  stats_.request_bytes.add(payload.size());
  return true;
}

bool PeerLink::gossip(std::uint64_t id, std::string_view payload) {
  if (!dialer_.is_up() || payload.empty() ||
      dialer_.stream().output_bytes() >= options_.output_bytes_max) {
    return false;
  }
  wire_->write({.id = id, .type = dnode::FrameType::GossipSyn, .is_same_dc = options_.is_same_dc},
               payload, loop_.blocks(), dialer_.stream().output());
  dialer_.stream().mark_dirty();
  return true;
}

void PeerLink::on_data(std::string_view bytes) {
  if (!std::exchange(has_input_, true) && bytes.starts_with(kTlsRequiredAlert.front()))
      [[unlikely]] {
    tls_fault_ = PeerTlsFault::PeerRequiresIt;
    lose("the peer requires TLS");
    return;
  }
  silent_since_.reset();
  set_timeouts_in_row(0);
  dialer_.feed(bytes, [this](std::string_view view) { return deliver(view); });
  if (options_.has_messages && wire_->end_input(loop_.now(), options_.reports_progress)) {
    progress_at_ = loop_.now();
  }
  gauge_.report(loop_.batcher(), loop_.now());
}

/// Delivers the complete replies at the front of `bytes`, and returns the number of bytes consumed.
std::size_t PeerLink::deliver(std::string_view bytes) {
  std::size_t taken = 0;
  while (taken < bytes.size()) {
    const PeerWire::Step step = wire_->next(bytes.substr(taken));
    taken += step.taken_bytes;
    if (step.found == PeerWire::Found::Bad) {
      lose(wire_->problem());
      return bytes.size();
    }
    if (step.found == PeerWire::Found::More) {
      break;
    }
    if (options_.is_redis && !is_message_reply() && !is_version_two(step.message.front()))
        [[unlikely]] {
      lose("the peer sent a reply that is not RESP2");
      return bytes.size();
    }
    answer(wire_->header().id, step.message);
    if (dialer_.is_cut()) {
      return bytes.size();
    }
  }
  stats_.resyncs.add(wire_->resync_count() - resyncs_);
  resyncs_ = wire_->resync_count();
  return taken;
}

/// Prefetches the memory that the replies after `id` will need, because replies usually arrive in
/// the order of their ids. It looks 12, 6 and 2 requests ahead, and each stage follows pointers in
/// the memory that the previous stage has fetched.
void PeerLink::prefetch_behind(std::uint64_t id) {
  const auto call_at = [&](std::uint64_t ahead) {
    const Waiting* const waiting = waiting_.find(id + ahead);
    return waiting == nullptr ? nullptr : waiting->call;
  };
  base::prefetch(call_at(12), offsetof(call::Call, message_prefix));
  if (const call::Call* const call = call_at(6)) {
    base::prefetch(call->sink, 3 * base::kCacheLineBytes);
  }
  if (const call::Call* const call = call_at(2)) {
    call->sink->prefetch(*call);
  }
}

void PeerLink::answer(std::uint64_t id, std::string_view reply) {
  prefetch_behind(id);
  Waiting* const waiting = waiting_.find(id);
  call::Call* const call = waiting == nullptr ? nullptr : std::exchange(waiting->call, nullptr);
  if (call == nullptr) {
    stats_.mismatched.add(1);
    return;
  }
  --unanswered_count_;
  const base::Nanos latency = loop_.now() - waiting->sent_at;
  if (options_.is_same_dc) {
    stats_.local_latency.record(latency);
  } else {
    stats_.remote_latency.record(latency);
  }
  gauge_.note_reply(latency);
  drop_answered();
  stats_.replies.add(1);
  stats_.reply_bytes.add(reply.size());
  // On a link for replication messages, a reply does not reset the reconnect back-off, because a
  // reply does not prove that the link works: every peer answers the opening handshake request,
  // even a peer that then rejects the replication messages.
  if (!options_.has_messages) {
    dialer_.backoff().on_success();
  }
  const memcache::ReplyCode code = code_of(reply);
  if (memcache::is_error(code) && is_error_of_node(reply)) [[unlikely]] {
    call::fail(*call, reply, to_call_failure(Failure::Declined));
  } else {
    call::answer(*call, reply, code);
  }
}

memcache::ReplyCode PeerLink::code_of(std::string_view reply) const noexcept {
  if (is_message_reply()) {
    return memcache::ReplyCode::Value;
  }
  return options_.is_redis ? call::redis_reply_code(reply[0], reply[1])
                           : memcache::find_reply_code(reply);
}

void PeerLink::drop_answered() {
  while (!waiting_.empty() && waiting_.front().call == nullptr) {
    waiting_.pop_front();
  }
}

void PeerLink::on_closed(int error) {
  if (dialer_.has_socket()) {
    last_error_ = error;
    if (error == EPROTO) {
      tls_fault_ = net::TlsFilter::has_plain_peer(dialer_.stream()) ? PeerTlsFault::PeerLacksIt
                                                                    : PeerTlsFault::Handshake;
    } else if (dialer_.is_up() && options_.tls != nullptr && !dialer_.stream().is_tls()) {
      tls_fault_ = PeerTlsFault::Outdated;
    }
    lose(error == 0 ? "closed by the peer" : base::Error::from_errno("lost", error).text(),
         error == EHOSTUNREACH || error == ENETUNREACH || error == ETIMEDOUT);
  }
}

void PeerLink::set_timeouts_in_row(std::uint32_t count) {
  const bool was_ejected = is_ejected();
  timeouts_in_row_ = count;
  if (is_ejected() != was_ejected) {
    stats_.ejections.add(was_ejected ? 0 : 1);
    host_.on_peer_ejection(*this);
  }
}

base::SteadyTime PeerLink::extended(base::SteadyTime deadline) const noexcept {
  constexpr base::Millis kProgressGapMax{1'000};
  return std::clamp(progress_at_ + kProgressGapMax, deadline, deadline + kReplyExtensionMax);
}

/// Fails the requests that have timed out, and arms the timer for the next deadline.
void PeerLink::on_wake() {
  const base::SteadyTime now = loop_.now();
  base::SteadyTime next = base::SteadyTime::max();
  const std::uint64_t first = waiting_.front_number();
  const std::uint64_t end = first + waiting_.size();
  for (std::uint64_t id = first; id != end && dialer_.is_up(); ++id) {
    Waiting* const waiting = waiting_.find(id);
    if (waiting == nullptr || waiting->call == nullptr) {
      continue;
    }
    if (const base::SteadyTime deadline = extended(waiting->deadline); deadline > now) {
      next = std::min(next, deadline);
      continue;
    }
    call::Call& call = *std::exchange(waiting->call, nullptr);
    --unanswered_count_;
    silent_since_ = silent_since_.value_or(now);
    stats_.timed_out.add(1);
    set_timeouts_in_row(timeouts_in_row_ + 1);
    fail_call(call, text_of(Failure::Lost), call::outcome_unknown(call::FailureKind::Timeout),
              options_.is_redis);
  }
  if (!dialer_.is_up()) {
    return;
  }
  drop_answered();
  if (silent_since_) {
    const base::SteadyTime wait_ends = *silent_since_ + options_.silence_max;
    if (wait_ends <= now) {
      lose("the peer has stopped responding");
      return;
    }
    next = std::min(next, wait_ends);
  }
  // A failure callback may have sent a new request meanwhile, and armed the timer for an earlier
  // deadline.
  if (next != base::SteadyTime::max() && (!dialer_.will_wake() || next < dialer_.wakes_at())) {
    dialer_.wake_at(next);
  }
}

}  // namespace kvferry::ring

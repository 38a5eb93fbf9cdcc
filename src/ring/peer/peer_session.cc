#include "ring/peer/peer_session.h"

#include <utility>

#include "core/base/check.h"
#include "core/base/result.h"
#include "core/call/tracer.h"
#include "core/net/socket.h"
#include "core/net/tls_filter.h"
#include "core/protocol/resp/request_writer.h"
#include "ring/dynomite/failure.h"

namespace kvferry::ring {

namespace {

constexpr std::string_view kUnreadable = "kvferry: a peer sent a malformed request";
constexpr base::Millis kMoveCheckInterval{1};
constexpr std::string_view kNoTlsAnswer = "kvferry: this peer port has no TLS\r\n";

}  // namespace

// NOLINTNEXTLINE(readability-function-size): the many parameters are unrelated to each other
PeerSession::PeerSession(PeerSessionHost& host, net::Loop& loop, call::CallPool& calls,
                         PeerStats& stats, net::StreamPtr stream, const PeerSessionOptions& options,
                         call::ClientId client_id)
    : host_(host),
      loop_(loop),
      calls_(calls),
      stats_(stats),
      stream_(std::move(stream)),
      ring_key_(options.ring_key),
      opening_tls_(options.tls),
      is_redis_(options.is_redis),
      client_id_(client_id),
      wire_({.role = PeerWire::Role::Accepts,
             .ring_key = ring_key_.get(),
             .buffer_bytes = options.buffer_bytes,
             .refuses_plain_frames = options.refuses_plain_frames,
             .has_messages = options.has_messages},
            options.is_redis ? static_cast<MessageMeter&>(redis_meter_) : memcache_meter_),
      go_on_task_(net::Task::Callback::to<&PeerSession::go_on>(this)),
      over_task_(net::Task::Callback::to<&PeerSession::tell_over>(this)),
      closing_timer_(net::Timer::Callback::to<&PeerSession::on_closing_late>(this)) {
  stream_->set_handler(*this);
  stream_->set_drain_notice(kPeerOutputBytesMax);
  // Keepalive detects a peer that closed the connection during a network partition.
  net::set_keepalive(stream_->fd());
  stats_.sessions.add(1);
  if (options.tls.is_required()) {
    loop_.timers().arm(opening_timer_,
                       loop_.now() + options.tls.context->options().handshake_timeout);
  }
}

PeerSession::~PeerSession() {
  KVF_CHECK(answers_.empty() && message_ids_.empty());
  stats_.sessions.sub(1);
}

void PeerSession::drain() {
  if (phase_ == Phase::Open) {
    end({});
  } else if (phase_ == Phase::Moving) {
    shut({});
  }
}

void PeerSession::shut_unless_tls() {
  if (phase_ < Phase::Dead && !stream_->is_tls()) {
    shut({});
  }
}

void PeerSession::shut(std::string_view reason) {
  if (phase_ < Phase::Dead) {
    if (reason_.empty()) {
      reason_ = reason;
    }
    phase_ = Phase::Dead;
    stream_.reset();
    go_on_task_.cancel();
    closing_timer_.cancel();
    opening_timer_.cancel();
    move_timer_.cancel();
    resume_paused();
    settle();
  }
}

/// Returns true if `first_input` is to be read as frames without TLS.
bool PeerSession::open(std::string_view first_input) {
  KVF_CHECK(opening_tls_.has_value());
  const PeerPortTls tls = std::move(*opening_tls_);
  opening_tls_.reset();
  opening_timer_.cancel();
  if (!net::begins_tls(first_input)) {
    if (!tls.is_required()) {
      if (tls.context != nullptr) {
        host_.on_peer_admitted();
      }
      return true;
    }
    stream_->write(kTlsRequiredAlert);
    end("the peer connects without TLS, which this node requires");
  } else if (tls.context == nullptr) {
    stream_->write(kNoTlsAnswer);
    end("the peer connects with TLS, but this node has no peer_tls_cert");
  } else if (!net::TlsFilter::take_over(*stream_, tls.context, first_input)) {
    shut("cannot start TLS");
  }
  return false;
}

void PeerSession::on_opening_late() {
  shut("the peer did not begin a TLS handshake in time");
}

void PeerSession::on_data(std::string_view bytes) {
  if (phase_ != Phase::Open || (opening_tls_ && !open(bytes))) {
    return;
  }
  is_consuming_ = true;
  carry_.feed(loop_.blocks(), bytes, [this](std::string_view view) { return consume(view); });
  is_consuming_ = false;
  wire_.end_input(loop_.now(), true);
  if (phase_ != Phase::Open) {
    carry_.clear();
  }
  settle();
}

bool PeerSession::must_wait() const {
  return answers_.size() + message_ids_.size() >= kPeerInflightMax ||
         stream_->output_bytes() >= kPeerOutputBytesMax;
}

/// Handles the complete frames at the front of `bytes`, and returns the number of bytes consumed.
std::size_t PeerSession::consume(std::string_view bytes) {
  std::size_t taken = 0;
  while (taken < bytes.size()) {
    if (phase_ != Phase::Open) {
      return bytes.size();
    }
    if (must_wait()) {
      is_waiting_ = true;
      stream_->pause_reading();
      break;
    }
    const PeerWire::Step step = wire_.next(bytes.substr(taken));
    taken += step.taken_bytes;
    const bool is_first = !std::exchange(has_consumed_, true);
    if (step.found == PeerWire::Found::Bad) {
      refuse_message();
      return bytes.size();
    }
    if (step.found == PeerWire::Found::More) {
      break;
    }
    if (is_first && !stream_->is_tls() && host_.claims_connection(step.message)) [[unlikely]] {
      phase_ = Phase::Moving;
      first_input_ = bytes;
      stream_->pause_reading();
      loop_.timers().arm(move_timer_, loop_.now() + kMoveCheckInterval);
      return bytes.size();
    }
    take(step.message);
  }
  stats_.resyncs.add(wire_.resync_count() - resyncs_);
  resyncs_ = wire_.resync_count();
  return taken;
}

void PeerSession::move_when_at_rest() {
  std::string input = first_input_;
  stream_->copy_held_input(input);
  if (stream_->is_at_rest() && host_.move_connection(stream_->fd(), input)) {
    shut({});
  } else {
    loop_.timers().arm(move_timer_, loop_.now() + kMoveCheckInterval);
  }
}

void PeerSession::take(std::string_view message) {
  if (wire_.header().type == dnode::FrameType::GossipSyn) {
    stats_.gossip.add(1);
    host_.on_peer_gossip(message);
  } else if (dnode::is_message(wire_.header().type)) {
    dispatch_message(message);
  } else {
    dispatch(message);
  }
}

void PeerSession::dispatch_message(std::string_view payload) {
  carries_messages_ = true;
  stats_.served.add(1);
  if (wire_.header().type == dnode::FrameType::Post) {
    host_.on_peer_post(payload);
    return;
  }
  call::Call& call = calls_.acquire();
  call.sink = &message_sink_;
  call.owner_index = message_ids_.put(wire_.header().id);
  host_.on_peer_message(call, wire_.header().type, payload);
}

call::Flow PeerSession::MessageSink::on_reply(call::Call& call, const call::ReplyPart& part) {
  const std::uint64_t id = session_.message_ids_.take(call.owner_index);
  session_.calls_.release(call);
  if (session_.phase_ != Phase::Dead) {
    session_.wire_.write({.id = id, .type = dnode::FrameType::MessageReply}, part.bytes,
                         session_.loop_.blocks(), session_.stream_->output());
    session_.stream_->mark_dirty();
  }
  if (!session_.is_consuming_) {
    session_.settle();
  }
  return call::Flow::Continue;
}

/// Reserves the next slot in the reply order for the request frame that was just read.
PeerSession::Answer& PeerSession::add_answer() {
  Answer& answer = answers_.emplace_back();
  answer.id = wire_.header().id;
  answer.is_same_dc = wire_.header().is_same_dc;
  return answer;
}

void PeerSession::dispatch(std::string_view message) {
  const dnode::FrameHeader& header = wire_.header();
  PeerRequest request{.is_forward = header.type == dnode::FrameType::Forward, .bytes = message};
  call::Call& call = calls_.acquire();
  call.owner_index = static_cast<std::uint32_t>(answers_.next_number());
  Answer& answer = add_answer();
  if (is_redis_) {
    request.args = redis_meter_.args();
    if (redis_meter_.is_inline()) {
      rewritten_.clear();
      resp::append_request(request.args, rewritten_);
      request.bytes = rewritten_;
    }
  } else {
    request.memcache = &memcache_meter_.request();
    call.command = request.memcache->command;
    call.reply_kind = memcache::reply_kind_of(call.command);
    answer.is_hidden = request.memcache->noreply;
  }
  call.sink = this;
  call.origin.started = loop_.now();
  call.origin.client = client_id_;
  if (header.data.size() > 1 && !header.is_encrypted) [[unlikely]] {
    call::continue_trace(call, header.data, is_redis_);
  }
  stats_.served.add(1);
  host_.on_peer_request(call, request);
}

/// Ends the session after unreadable input. If only the message inside a valid frame was malformed,
/// the peer first receives an error reply.
void PeerSession::refuse_message() {
  const std::string_view problem = wire_.problem();
  if (wire_.is_bad_message()) {
    const std::string line = is_redis_ ? redis_error(kUnreadable) : memcache_error(kUnreadable);
    Answer& answer = add_answer();
    answer.is_done = true;
    answer.reply.append(loop_.blocks(), line);
  }
  end(problem);
}

/// Stops reading requests. The session closes once the outstanding requests are answered.
void PeerSession::end(std::string_view reason) {
  reason_ = reason;
  phase_ = Phase::Ending;
  go_on_task_.cancel();
  stream_->pause_reading();
  if (!is_consuming_) {
    carry_.clear();
    settle();
  }
}

call::Flow PeerSession::on_reply(call::Call& call, const call::ReplyPart& part) {
  const std::uint64_t first = answers_.front_number();
  // call.owner_index holds only the low 32 bits of the answer's number in answers_. The number of
  // the queue's front supplies the rest.
  const std::uint64_t number =
      first + static_cast<std::uint32_t>(call.owner_index - static_cast<std::uint32_t>(first));
  Answer* const answer = answers_.find(number);
  KVF_CHECK(answer != nullptr && !answer->is_done);
  if (loop_.now() == call.origin.started && !part.failure) {
    loop_.batcher().note_immediate_reply();
  }
  const bool is_kept = phase_ != Phase::Dead && !answer->is_hidden;
  if (part.is_broken) {
    // No part of the reply has been sent yet, so an error can replace all of it.
    answer->reply.clear();
    const std::string line = is_redis_ ? redis_error(text_of(Failure::NoStore))
                                       : memcache_error(text_of(Failure::NoStore));
    answer->reply.append(loop_.blocks(), part.bytes.empty() ? std::string_view(line) : part.bytes);
  } else if (is_kept && number == first && part.is_first && part.is_last) [[likely]] {
    // The reply is whole and next in order, so it needs no buffering.
    wire_.write(
        {.id = answer->id, .type = dnode::FrameType::Reply, .is_same_dc = answer->is_same_dc},
        part.bytes, loop_.blocks(), stream_->output());
    stream_->mark_dirty();
    // The reply is already in the output, so write_ready() must skip it.
    answer->is_hidden = true;
  } else if (is_kept) {
    answer->reply.append(loop_.blocks(), part.bytes);
  }
  if (part.is_last) {
    answer->is_done = true;
    std::erase(paused_, &call);
    calls_.release(call);
    if (!is_consuming_) {
      settle();
    } else if (number == first) {
      write_ready();
    }
    return call::Flow::Continue;
  }
  const bool may_pause = is_kept && !is_spilling_ && call.source != nullptr && !call.is_half_done;
  if (may_pause && stream_->output_bytes() > kPeerOutputBytesMax) {
    std::erase(paused_, &call);
    paused_.push_back(&call);
    return call::Flow::Pause;
  }
  return call::Flow::Continue;
}

/// A paused reply is blocking other calls on the store's connection. Resume the paused replies and
/// buffer them, so that those calls do not wait for a slow peer.
void PeerSession::on_blocked(call::Call& /*call*/) {
  is_spilling_ = true;
  resume_paused();
}

void PeerSession::resume_paused() {
  // The loop is bounded by the initial size, because a call may be answered, or paused again,
  // before resume() returns.
  for (std::size_t left = paused_.size(); left > 0 && !paused_.empty(); --left) {
    call::Call& call = *paused_.front();
    paused_.erase(paused_.begin());
    call.source->resume(call);
  }
}

/// Writes the finished replies at the front of the queue, which keeps them in request order.
void PeerSession::write_ready() {
  const bool is_dead = phase_ == Phase::Dead;
  while (!answers_.empty() && answers_.front().is_done) {
    Answer& answer = answers_.front();
    if (!is_dead && !answer.is_hidden) {
      wire_.write(
          {.id = answer.id, .type = dnode::FrameType::Reply, .is_same_dc = answer.is_same_dc},
          answer.reply, loop_.blocks(), stream_->output());
      stream_->mark_dirty();
    }
    answers_.pop_front();
  }
  if (is_waiting_ && phase_ == Phase::Open && !must_wait()) {
    loop_.defer(go_on_task_);
  }
}

void PeerSession::on_drained() {
  is_spilling_ = false;
  resume_paused();
  if (is_waiting_ && phase_ == Phase::Open) {
    loop_.defer(go_on_task_);
  }
}

/// Resumes a session that had stopped reading because of backpressure. It handles the buffered
/// input first, and then reads from the socket again.
void PeerSession::go_on() {
  if (phase_ != Phase::Open) {
    return;
  }
  is_waiting_ = false;
  on_data({});
  if (phase_ == Phase::Open && !is_waiting_) {
    stream_->resume_reading();
  }
}

void PeerSession::on_end() {
  if (phase_ == Phase::Open) {
    end({});
  }
}

void PeerSession::on_closed(int error) {
  shut(error == 0 ? std::string() : base::Error::from_errno("lost", error).text());
}

/// Writes the finished replies. Once no request is outstanding, it also advances the phase from
/// Ending to Closing, or from Dead to Over.
void PeerSession::settle() {
  write_ready();
  if (!answers_.empty() || !message_ids_.empty()) {
    return;
  }
  if (phase_ == Phase::Ending) {
    phase_ = Phase::Closing;
    loop_.timers().arm(closing_timer_, loop_.now() + kPeerClosingMax);
    stream_->close_after_output();
  } else if (phase_ == Phase::Dead) {
    phase_ = Phase::Over;
    loop_.defer(over_task_);
  }
}

void PeerSession::on_closing_late() {
  shut("the peer did not read its remaining replies in time");
}

void PeerSession::tell_over() {
  host_.on_peer_session_over(*this, reason_);
}

}  // namespace kvferry::ring

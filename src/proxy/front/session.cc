// The life cycle of a session: its start, its replies, its end and its move to another process.
#include "proxy/front/session.h"

#include <utility>

#include "core/base/check.h"
#include "core/net/socket.h"
#include "proxy/front/client_choice.h"

namespace kvferry::front {
namespace {

/// An empty socket buffer accepts this much at once, so the close does not wait for the client.
constexpr std::size_t kAgedOutputBytesMax = std::size_t{8} * 1024;

}  // namespace

void visit_sessions(SessionList& sessions, const std::function<void(Session&)>& visit) {
  for (Session* session = sessions.front(); session != nullptr;) {
    Session* const next = sessions.next(*session);
    visit(*session);
    session = next;
  }
}

Session::Session(SessionHost& host, net::StreamPtr stream, const PeerAddress& peer,
                 call::ClientId client_id, bool is_counted)
    : SessionPort(host, std::move(stream), peer, client_id,
                  net::Task::Callback::to<&Session::continue_parsing>(this)),
      is_counted_(is_counted) {
  stream_->set_handler(*this);
  stream_->set_drain_notice(kOutputWindowBytes);
  if (host.options().has_value_window) {
    // io_uring would take a whole pipeline before it can be paused.
    stream_->suspect_large_input();
  }
  host.stats().open_connections.add(listed_);
}

Session::~Session() {
  host_.stats().open_connections.remove(listed_);
}

void Session::reject(std::string_view line) {
  phase_ = Phase::Ending;
  stream_->write(line);
  release_if_done();
}

void Session::check_again() {
  if (client_ != nullptr) {
    client_->check_again();
  }
}

void Session::follow_routes() {
  if (is_open() && hold_if_outstanding()) {
    client_->follow_routes();
  }
}

void Session::on_call_ended(call::Call& call) {
  if (call.window_kib != 0) [[unlikely]] {
    const base::Nanos taken = host_.loop().now() - call.origin.started;
    host_.value_window().remove(call.window_kib, std::chrono::duration_cast<base::Micros>(taken));
  }
  listed_.set_last_active(host_.loop().now());
  if (body_ != nullptr && &call == body_->call()) {
    body_->drop_rest();  // The call was answered before its whole body arrived.
  }
}

void Session::on_answered() {
  if (stream_ != nullptr) {
    stream_->set_corked(!replies_.empty());
  }
  if ((holds_ & kInflight) != 0 && replies_.size() <= host_.options().inflight_max / 2 &&
      !client_->is_window_full(2 * replies_.size())) {
    unhold(kInflight);
  }
  if (!replies_.empty()) {
    return;
  }
  if ((holds_ & kBarrier) != 0) {
    unhold(kBarrier);
    if (watcher() != nullptr) {
      watcher()->deliver();
    }
  }
  if (host_.options().max_age.count() != 0 && is_open() && is_past_max_age()) [[unlikely]] {
    host_.loop().defer(task_);  // The task ends in end_if_aged().
  }
  release_if_done();
}

void Session::on_drained() {
  replies_.on_drained();
  unhold(kOutput);
  if (watcher() != nullptr) {
    watcher()->deliver();
  }
  replies_.resume_front();
  release_if_done();  // Restarts the stall timeout of an ending session that still has output.
}

void Session::end() {
  if (!is_open()) {
    return;
  }
  phase_ = Phase::Ending;
  if (!is_parsing_) {
    carry_.clear();
  }
  if (body_ == nullptr || !body_->lose()) {
    release_if_done();
  }
}

void Session::on_end() {
  // What was received before is still answered: `printf ... | nc` half-closes at once.
  has_ended_ = true;
  if (!is_closed()) {
    end_if_ready();
  }
}

void Session::drain() {
  is_draining_ = true;
  if ((holds_ & kPaused) != 0) {
    unhold(kPaused);  // Parsing resumes, answers the paused requests and then ends the session.
    return;
  }
  if (is_open() && !end_if_ready() && guard_unfinished()) {
    update_reading();
  }
}

void Session::dismiss() {
  if (is_closed() || drain_timer_ != nullptr) {
    return;
  }
  host_.arm<&Session::on_drain_late>(drain_timer_, this, host_.options().drain_timeout);
  KVF_CHECK(!is_parsing_);
  is_parsing_ = true;  // Keeps this alive if the blocking command is answered at once.
  drain();
  if (client_ != nullptr) {
    client_->on_dismissed();
  }
  is_parsing_ = false;
  if (!is_open()) {
    after_input();
  }
}

/// Ends the session, and returns true, if its input is over and all received requests have started.
/// It waits for the rest of a body, unless the client has closed its side.
bool Session::end_if_ready() {
  if (!has_ended_ && !is_draining_) [[likely]] {
    return false;
  }
  if (has_ended_ && client_activity().is_blocked) {
    // Cancel the blocking command, as Redis does, so that its element goes to another client.
    abort("normal", PendingOutput::Send);
    return true;
  }
  if (!is_open() || (holds_ != 0 && !carry_.empty()) || (!has_ended_ && is_in_body())) {
    return false;
  }
  // A drain ends a client that has sent nothing yet at once. It ends others at their first pause,
  // or at the deadline if they never pause.
  const bool is_over = has_ended_ || client_ == nullptr ||
                       host_.loop().now() >= host_.reads_until() ||
                       (carry_.empty() && !stream_->has_waiting_input());
  if (is_over) {
    end();
  }
  return is_over;
}

bool Session::end_if_aged() {
  if (!is_open() || !replies_.empty() || !carry_.empty() || holds_ != 0 || !is_past_max_age()) {
    return false;
  }
  // A subscriber would miss messages, and a tracking client invalidations. A request that arrives
  // after the close would reset the connection, and discard the output that the kernel still has.
  const ProtocolClient::Activity client = client_activity();
  if (activity().is_mid_exchange || watcher() != nullptr || client.is_subscribed ||
      client.is_tracking || stream_->output_bytes() > kAgedOutputBytesMax ||
      stream_->has_waiting_input() || net::unsent_bytes(stream_->fd()) != 0) {
    return false;
  }
  host_.stats().connections_aged.add(1);
  end();
  return true;
}

/// A client that waits for messages or log lines may stay silent.
bool Session::is_idle_since(base::SteadyTime time) const {
  return replies_.empty() && listed_.last_active() < time && is_open() && watcher() == nullptr &&
         !client_activity().is_subscribed;
}

void Session::on_closed(int error) {
  abort(error == 0 && !has_lost_framing_ ? "normal" : "error");
}

void Session::abort(std::string_view reason, PendingOutput output) {
  if (is_closed()) {
    return;
  }
  phase_ = Phase::Dead;
  replies_.close();
  if (client_ != nullptr) {
    client_->watcher().reset();
    client_->on_closing();
  }
  if (is_counted_) {
    (reason == "normal" ? host_.stats().connections_ended : host_.stats().connections_aborted)
        .add(1);
  }
  if (watch::Hub* hub = host_.context().watch;
      hub != nullptr && hub->wants(watch::Stream::ConnEvents)) {
    hub->write(watch::Stream::ConnEvents, conn_close_fields(peer_, reason), host_.watch_source());
  }
  host_.stats().open_connections.remove(listed_);  // The descriptor may be reused from here on.
  if (output == PendingOutput::Send) {
    net::Stream::leave(std::move(stream_));
  }
  stream_.reset();
  login_timer_.reset();
  drain_timer_.reset();
  task_.cancel();
  if (!is_parsing_) {
    carry_.clear();
  }
  // The session must stay alive while calls are answered below.
  const bool was_parsing = std::exchange(is_parsing_, true);
  if (body_ != nullptr) {
    body_->lose();
  }
  if (client_ != nullptr) {
    client_->on_closed();
  }
  replies_.discard_all();
  is_parsing_ = was_parsing;
  release_if_done();
}

void Session::release_if_done() {
  if (!replies_.empty() || is_parsing_ || is_open()) {
    return;
  }
  if (phase_ == Phase::Ending) {
    if (stream_->output_bytes() != 0) {
      replies_.arm_stall_timer();
    }
    stream_->close_after_output();
    return;
  }
  host_.release(*this);
}

ProtocolClient::Activity Session::client_activity() const {
  return client_ == nullptr ? ProtocolClient::Activity() : client_->activity();
}

Session::Activity Session::activity() const {
  if (is_closed()) {
    return {};
  }
  const ProtocolClient::Activity client = client_activity();
  const bool awaits_events = watcher() != nullptr || client.is_subscribed || client.is_tracking ||
                             client.is_blocked || (holds_ & kHub) != 0;
  return {.is_open = is_open(),
          .awaits_replies = !replies_.empty() && !(replies_.size() == 1 && client.is_blocked),
          .is_in_body = is_in_body(),
          .is_mid_exchange = is_in_body() || client.is_mid_exchange,
          .is_tied_to_process =
              awaits_events || client.is_tied_to_process || is_draining_ || stream_->is_tls(),
          .is_stream_at_rest = stream_->is_at_rest()};
}

void Session::pause_input() {
  if (is_open()) {
    hold(kTakeover);
    update_reading();
  }
}

bool Session::park_blocked() {
  return client_ == nullptr || client_->park_blocked();
}

void Session::resume() {
  if (client_ != nullptr) {
    client_->resume_blocked();
  }
  unhold(kTakeover);
}

takeover::ClientState Session::export_state() const {
  takeover::ClientState state{.input = std::string(carry_.view())};
  stream_->copy_held_input(state.input);
  if (client_ != nullptr) {
    client_->export_state(state);
  }
  return state;
}

bool Session::import_state(const takeover::ClientState& state) {
  client_ = make_client(*this, state.protocol);
  if (client_ != nullptr && !client_->import_state(state)) {
    return false;
  }
  carry_.append(host_.loop().blocks(), state.input);
  host_.loop().defer(task_);
  return true;
}

}  // namespace kvferry::front

// The life cycle of a session: its start, its back-pressure, its end and its move to another
// process.
#include "proxy/front/session.h"

#include <utility>

#include "core/base/check.h"
#include "proxy/front/redis/resp_client.h"

namespace kvferry::front {

using takeover::ClientProtocol;

namespace {

/// A client that has not logged in cannot make the session buffer more than a login.
constexpr memcache::ParserLimits kLoginLimits{.value_bytes_max = kAuthenticationBytesMax,
                                              .close_on_long_line = true};

}  // namespace

Session::Session(Service& service, net::StreamPtr stream, call::ClientId client_id, bool is_counted)
    : SessionPort(service),
      stream_(std::move(stream)),
      parser_(service.options_.credentials != nullptr ? kLoginLimits : service.options_.parser),
      task_(net::Task::Callback::to<&Session::continue_parsing>(this)),
      client_id_(client_id),
      listed_(stream_->fd(), service.context_.loop.now()),
      opened_at_(service.context_.loop.now()),
      is_counted_(is_counted) {
  is_locked_ = service.options_.credentials != nullptr;
  stream_->set_handler(*this);
  stream_->set_drain_notice(kOutputWindowBytes);
  if (service.options_.has_value_window) {
    stream_
        ->suspect_large_input();  // io_uring would take a whole pipeline before it can be paused.
  }
  service_.stats_->open_connections.add(listed_);
}

Session::~Session() {
  service_.stats_->open_connections.remove(listed_);
}

void Session::reject(std::string_view line) {
  phase_ = Phase::Ending;
  stream_->write(line);
  release_if_done();
}

void Session::await_first_login() {
  const auto& users = service_.context_.users->users();
  const acl::User& user = *users->default_user();
  if (service_.options_.resp.passes_logins) {
    return;  // Only the backends know whether the client has to log in.
  }
  if (service_.options_.resp.password || !user.is_open()) {
    await_login();
  }
}

/// Starts the login timeout, when the client connects or sends RESET.
void Session::await_login() {
  const base::Millis timeout = service_.options_.resp.handshake_timeout;
  if (login_timer_ == nullptr && timeout.count() != 0) {
    arm<&Session::on_login_late>(login_timer_, timeout);
  }
}

void Session::on_login_late() {
  service_.stats_->logins_late.add(1);
  abort("idle_timeout");
}

void Session::check_again() {
  if (resp_ != nullptr) {
    resp_->check_again();
  }
  if (watcher_ != nullptr &&
      !watcher_->limit_to(resp_ != nullptr ? resp_->reach() : service_.reach_of(nullptr))) {
    abort("normal");
  }
}

void Session::follow_routes() {
  if (phase_ == Phase::Open && hold_if_outstanding() && resp_ != nullptr) {
    resp_->blocking().move();
  }
}

/// Returns true if the client waits for messages or log lines, and so may stay silent.
bool Session::is_listening() const {
  return watcher_ != nullptr || (resp_ != nullptr && resp_->is_subscribed());
}

void Session::unhold(Hold reason) {
  if ((holds_ & reason) == 0) {
    return;
  }
  holds_ = static_cast<std::uint8_t>(holds_ & ~reason);
  if (!is_held() && phase_ == Phase::Open) {
    service_.context_.loop.defer(task_);
  }
}

bool Session::hold_if_outstanding() {
  if (replies_.empty()) {
    return false;
  }
  hold(kBarrier);
  return true;
}

void Session::on_request_consumed() {
  ++turn_requests_;
  hold_if_full();
}

void Session::stop_input(Framing framing) {
  has_lost_framing_ = has_lost_framing_ || framing == Framing::Lost;
  phase_ = Phase::Ending;
}

void Session::continue_parsing() {
  holds_ = static_cast<std::uint8_t>(holds_ & ~kTurn);
  if (phase_ != Phase::Open) {
    return;
  }
  turn_requests_ = 0;
  is_parsing_ = true;
  carry_.feed(service_.context_.loop.blocks(), {},
              [this](std::string_view view) { return consume(view); });
  is_parsing_ = false;
  after_input();
}

void Session::after_input() {
  if (phase_ != Phase::Open) {
    carry_.clear();
    release_if_done();
    return;
  }
  if (end_if_ready() || !guard_unfinished() ||
      (service_.options_.max_age.count() != 0 && end_if_aged())) {
    return;
  }
  replies_.review_room();
  if (replies_.is_out_of_room()) {
    hold(kOutput);
    guard_output();
    replies_.watch_output();
  }
  listed_.set_state(state_after_input());
  update_reading();
}

ConnectionState Session::state_after_input() const {
  if (watcher_ != nullptr) {
    return ConnectionState::Watching;
  }
  if ((holds_ & kOutput) != 0) {
    return ConnectionState::Writing;
  }
  const bool is_partial = is_in_body() || (holds_ == 0 && !carry_.empty());
  return is_partial ? ConnectionState::ReadingRequest : ConnectionState::AwaitingRequest;
}

void Session::update_reading() {
  const bool can_take = !is_held() || (holds_ == kTurn && carry_.empty());
  // Keep reading during a blocking command, because only a read detects that the client has left.
  // The command must then be cancelled at the server.
  const bool listens_for_end = is_waiting() && carry_.size() < kWaitingBytesMax;
  const bool wants_input = can_take || listens_for_end;
  if (wants_input && stream_->is_reading_paused()) {
    stream_->resume_reading();
  } else if (!wants_input && !stream_->is_reading_paused()) {
    stream_->pause_reading();
  }
}

/// Returns true while a Redis client is in a blocking command, such as BLPOP.
bool Session::is_waiting() const {
  return resp_ != nullptr && resp_->blocking().is_blocked();
}

/// Returns true if a long request has been consumed in part.
bool Session::is_in_body() const {
  return body_.call() != nullptr || (skip_left_ != 0 && watcher_ == nullptr) ||
         (resp_ != nullptr && resp_->is_in_request());
}

void Session::end() {
  if (phase_ != Phase::Open) {
    return;
  }
  phase_ = Phase::Ending;
  if (!is_parsing_) {
    carry_.clear();
  }
  if (!lose_body()) {
    release_if_done();
  }
}

void Session::on_end() {
  // What was received before is still answered: `printf ... | nc` half-closes at once.
  has_ended_ = true;
  if (phase_ != Phase::Dead) {
    end_if_ready();
  }
}

void Session::drain() {
  is_draining_ = true;
  if ((holds_ & kPaused) != 0) {
    unhold(kPaused);  // Parsing resumes, answers the paused requests and then ends the session.
    return;
  }
  if (phase_ == Phase::Open && !end_if_ready() && guard_unfinished()) {
    update_reading();
  }
}

void Session::dismiss() {
  if (phase_ == Phase::Dead || drain_timer_ != nullptr) {
    return;
  }
  arm<&Session::on_drain_late>(drain_timer_, service_.options_.drain_timeout);
  KVF_CHECK(!is_parsing_);
  is_parsing_ = true;  // Keeps this alive if the blocking command is answered at once.
  drain();
  if (resp_ != nullptr) {
    resp_->blocking().dismiss();
  }
  is_parsing_ = false;
  if (phase_ != Phase::Open) {
    after_input();
  }
}

/// Returns true if the session will start no further request.
bool Session::is_input_over() const {
  if (holds_ != 0 && !carry_.empty()) {
    return false;
  }
  if (has_ended_) {
    return true;
  }
  if (!is_draining_ || is_in_body()) {
    return false;
  }
  // A drain ends a client that has sent nothing yet at once. It ends others at their first pause,
  // or at the deadline if they never pause.
  return wire_ == Wire::Unknown || service_.context_.loop.now() >= service_.reads_until_ ||
         (carry_.empty() && !stream_->has_waiting_input());
}

/// Ends the session, and returns true, if its input is over and all received requests have started.
/// It waits for the rest of a body, unless the client has closed its side.
bool Session::end_if_ready() {
  if (has_ended_ && is_waiting()) {
    // Cancel the blocking command, as Redis does, so that its element goes to another client.
    die("normal", PendingOutput::SendOutput);
    return true;
  }
  if (phase_ != Phase::Open || !is_input_over()) {
    return false;
  }
  end();
  return true;
}

void Session::on_closed(int error) {
  die(error == 0 && !has_lost_framing_ ? "normal" : "error");
}

void Session::abort(std::string_view reason) {
  die(reason);
}

void Session::die(std::string_view reason, PendingOutput output) {
  if (phase_ == Phase::Dead) {
    return;
  }
  phase_ = Phase::Dead;
  replies_.close();
  watcher_.reset();
  if (resp_ != nullptr) {
    resp_->leave_hub();
  }
  service_.report_closed(*this, reason);
  service_.stats_->open_connections.remove(listed_);  // The descriptor may be reused from here on.
  if (output == PendingOutput::SendOutput) {
    net::Stream::leave(std::move(stream_));
  }
  stream_.reset();
  login_timer_.reset();
  dump_timer_.reset();
  drain_timer_.reset();
  task_.cancel();
  if (!is_parsing_) {
    carry_.clear();
  }
  const bool was_parsing =
      std::exchange(is_parsing_, true);  // Keeps this alive while calls are answered below.
  lose_body();
  if (resp_ != nullptr) {
    resp_->let_go();
  }
  replies_.discard_all();
  is_parsing_ = was_parsing;
  release_if_done();
}

void Session::release_if_done() {
  if (!replies_.empty() || is_parsing_ || phase_ == Phase::Open) {
    return;
  }
  if (phase_ == Phase::Ending) {
    if (stream_->output_bytes() != 0) {
      replies_.arm_stall_timer();
    }
    stream_->close_after_output();
    return;
  }
  service_.release(*this);
}

/// Returns true while the client has begun something that cannot continue on another connection.
bool Session::is_mid_exchange() const {
  return is_in_body() || parser_.is_skipping_line() ||
         (resp_ != nullptr && resp_->is_mid_exchange());
}

Session::Activity Session::activity() const {
  if (phase_ == Phase::Dead) {
    return {};
  }
  const bool awaits_events = is_listening() || is_waiting() || (holds_ & kHub) != 0 ||
                             (resp_ != nullptr && resp_->is_tied_to_process());
  return {.is_open = phase_ == Phase::Open,
          .awaits_replies = !replies_.empty() && !(replies_.size() == 1 && is_waiting()),
          .is_in_body = is_in_body(),
          .is_mid_exchange = is_mid_exchange(),
          .is_tied_to_process = awaits_events || is_draining_ || stream_->is_tls(),
          .is_stream_at_rest = stream_->is_at_rest()};
}

void Session::pause_input() {
  if (phase_ == Phase::Open) {
    hold(kTakeover);
    update_reading();
  }
}

takeover::ClientState Session::export_state() const {
  takeover::ClientState state{.is_authenticated = !is_locked_, .input = std::string(carry_.view())};
  stream_->copy_held_input(state.input);
  if (resp_ != nullptr) {
    resp_->export_state(state);
  } else if (wire_ != Wire::Unknown) {
    state.protocol =
        wire_ == Wire::Text ? ClientProtocol::MemcacheText : ClientProtocol::MemcacheBinary;
  }
  return state;
}

bool Session::import_state(const takeover::ClientState& state) {
  if (state.protocol == ClientProtocol::Resp2 || state.protocol == ClientProtocol::Resp3) {
    wire_ = Wire::Resp;
    replies_.set_redis();
    resp_ = std::make_unique<RespClient>(*this);
    if (!resp_->import_state(state)) {
      return false;
    }
  } else if (state.protocol != ClientProtocol::Unknown) {
    wire_ = state.protocol == ClientProtocol::MemcacheText ? Wire::Text : Wire::Binary;
    if (is_locked_ && state.is_authenticated) {
      is_locked_ = false;
      parser_ = memcache::RequestParser(service_.options_.parser);
    }
  }
  carry_.append(service_.context_.loop.blocks(), state.input);
  service_.context_.loop.defer(task_);
  return true;
}

}  // namespace kvferry::front

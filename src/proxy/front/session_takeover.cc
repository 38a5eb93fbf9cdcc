// The part of a session and its service in an upgrade in place: pausing between two requests,
// exporting the connection's state, and resuming from that state in the next process.
#include <utility>

#include "proxy/front/redis/resp_client.h"
#include "proxy/front/session.h"

namespace kvferry::front {

using takeover::ClientProtocol;
using takeover::ClientState;

/// Returns true while the client has begun something that cannot continue in another process.
bool Session::is_mid_exchange() const {
  return is_in_body() || parser_.is_skipping_line() ||
         (resp_ != nullptr && resp_->is_mid_exchange());
}

/// Returns true if the backends owe no reply, other than that to one blocking command.
bool Session::is_answered() const {
  return queue_.empty() || (inflight_ == 1 && is_waiting());
}

/// Returns true if the connection can move once it has come to rest.
bool Session::is_movable() const {
  return phase_ == Phase::Open && !is_draining_ && !stream_->is_tls() && !is_listening() &&
         !is_waiting() && (holds_ & kHub) == 0 && (resp_ == nullptr || !resp_->is_tracking());
}

bool Session::pause_for_takeover() {
  if (phase_ != Phase::Open) {
    return phase_ == Phase::Dead || is_answered();
  }
  hold(kTakeover);
  update_reading();
  if (!is_answered() || is_mid_exchange()) {
    return false;
  }
  return !is_movable() || stream_->is_at_rest();
}

void Session::resume_after_takeover() {
  unhold(kTakeover);
}

int Session::export_state(ClientState& state) const {
  if (!is_movable() || !queue_.empty() || is_mid_exchange() || !stream_->is_at_rest()) {
    return -1;
  }
  state.input = carry_.view();
  stream_->copy_held_input(state.input);
  if (state.input.size() > takeover::kClientInputBytesMax) {
    return -1;
  }
  state.is_authenticated = !is_locked_;
  if (resp_ != nullptr) {
    resp_->export_state(state);
  } else if (wire_ != Wire::Unknown) {
    state.protocol =
        wire_ == Wire::Text ? ClientProtocol::MemcacheText : ClientProtocol::MemcacheBinary;
  }
  return stream_->fd();
}

void Session::end_without_further_requests() {
  if (is_answered() && !is_in_body()) {
    end();
  } else {
    abort("shutdown");
  }
}

bool Session::import_state(const ClientState& state) {
  if (phase_ != Phase::Open) {
    return false;  // A limit on connections has rejected it.
  }
  if (!import_protocol(state)) {
    abort();
    return false;
  }
  carry_.append(service_.context_.loop.blocks(), state.input);
  service_.context_.loop.defer(task_);
  return true;
}

/// Returns false if the listener no longer offers what the client uses.
bool Session::import_protocol(const ClientState& state) {
  const ServiceOptions& options = service_.options_;
  if (state.protocol == ClientProtocol::Unknown) {
    return true;
  }
  if (state.protocol == ClientProtocol::Resp2 || state.protocol == ClientProtocol::Resp3) {
    if (!options.resp.is_served || is_locked_) {
      return false;
    }
    wire_ = Wire::Resp;
    resp_ = std::make_unique<RespClient>(*this);
    return resp_->import_state(state);
  }
  if (is_locked_ && state.is_authenticated) {
    is_locked_ = false;
    parser_ = memcache::RequestParser(options.parser);
  }
  wire_ = state.protocol == ClientProtocol::MemcacheText ? Wire::Text : Wire::Binary;
  return wire_ == Wire::Text ? options.serves_text : options.serves_binary;
}

void Service::for_each_session(const std::function<void(Session&)>& visit) {
  for (Session* session = sessions_.front(); session != nullptr;) {
    Session* const next = sessions_.next(*session);
    visit(*session);
    session = next;
  }
}

bool Service::adopt_client(int fd, const ClientState& state) {
  const std::size_t before = live_;
  context_.loop.adopt(fd, *this);
  return live_ > before && sessions_.back()->import_state(state);
}

}  // namespace kvferry::front

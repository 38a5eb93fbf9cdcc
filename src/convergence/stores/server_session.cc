#include "convergence/stores/server_session.h"

#include <utility>

#include "base/check.h"
#include "net/tls_context.h"

namespace kvferry::convergence {
namespace {

constexpr base::Millis kReconnectMin{50};
constexpr base::Millis kReconnectMax{500};
constexpr base::Seconds kIdentityCheckInterval{1};

bool is_same_setup(const Endpoint& left, const Endpoint& right) {
  const bool is_same_tls = left.tls == nullptr || right.tls == nullptr
                               ? left.tls == right.tls
                               : left.tls->options() == right.tls->options();
  return is_same_tls && left.address == right.address && left.user == right.user &&
         left.password == right.password;
}

}  // namespace

ServerSession::ServerSession(net::Loop& loop, SessionHost& host, Endpoint endpoint)
    : loop_(loop),
      host_(host),
      endpoint_(std::move(endpoint)),
      timer_(net::Timer::Callback::to<&ServerSession::on_timer>(this)),
      backoff_(kReconnectMin, kReconnectMax),
      random_state_(static_cast<std::uint64_t>(loop.now().time_since_epoch().count()) | 1U) {}

void ServerSession::start() {
  loop_.timers().arm(timer_, loop_.now());
}

void ServerSession::set_open() {
  KVF_CHECK(phase_ == Phase::Opening);
  phase_ = Phase::Open;
  previous_.reset();
  connection_->set_timeout(endpoint_.timeout);
  loop_.timers().arm(timer_, loop_.now() + kIdentityCheckInterval);
}

void ServerSession::close(std::string_view reason) {
  if (phase_ == Phase::Waiting) {
    return;
  }
  // Redis needs no waiting, because the next connection kills this one.
  must_outlast_connection_ = phase_ == Phase::Open && !endpoint_.is_redis;
  phase_ = Phase::Waiting;
  connection_->abandon();
  if (must_outlast_connection_) {
    connection_->wind_down();
  } else {
    connection_->drop();
  }
  loop_.timers().arm(timer_,
                     loop_.now() + backoff_.on_failure(backend::next_random(random_state_)));
  host_.on_session_closed(reason);
  connection_->fail_groups();
}

void ServerSession::set_endpoint(Endpoint endpoint) {
  const bool is_same = is_same_setup(endpoint_, endpoint);
  endpoint_ = std::move(endpoint);
  if (!is_same) {
    close("the server's address or connection settings have changed");
  } else if (is_open()) {
    connection_->set_timeout(endpoint_.timeout);
  }
}

void ServerSession::on_timer() {
  if (is_open()) {
    // The back-off ends only now, so that a server that fails right after opening is spared too.
    backoff_.on_success();
    loop_.timers().arm(timer_, loop_.now() + kIdentityCheckInterval);
    host_.on_check_due();
    return;
  }
  if (connection_ != nullptr) {
    connection_->fail_groups();
  }
  if (std::exchange(must_outlast_connection_, false)) {
    previous_ = std::move(connection_);
  }
  phase_ = Phase::Opening;
  connection_ = std::make_unique<ServerConnection>(
      loop_, endpoint_, ServerConnection::OnFailure::to<&ServerSession::close>(this));
  host_.on_session_started();
}

}  // namespace kvferry::convergence

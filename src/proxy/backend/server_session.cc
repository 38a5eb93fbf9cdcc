#include "proxy/backend/server_session.h"

#include <utility>

#include "core/base/check.h"

namespace kvferry::backend {
namespace {

constexpr base::Seconds kSessionCheckInterval{1};

}  // namespace

ServerSession::ServerSession(net::Loop& loop, SessionHost& host, SessionSetup setup,
                             CommandConnection::OnPush on_push)
    : loop_(loop),
      host_(host),
      setup_(std::move(setup)),
      on_push_(on_push),
      timer_(net::Timer::Callback::to<&ServerSession::on_timer>(this)),
      backoff_(setup_.backoff_min, setup_.backoff_max),
      random_state_(static_cast<std::uint64_t>(loop.now().time_since_epoch().count()) | 1U) {}

void ServerSession::start() {
  loop_.timers().arm(timer_, loop_.now());
}

void ServerSession::set_open() {
  KVF_CHECK(phase_ == Phase::Opening);
  phase_ = Phase::Open;
  previous_.reset();
  connection_->set_timeout(setup_.timeout);
  loop_.timers().arm(timer_, loop_.now() + kSessionCheckInterval);
}

void ServerSession::close(std::string_view reason) {
  if (phase_ == Phase::Waiting) {
    return;
  }
  // Wait until memcached closes the old connection, because it may still run requests from it. With
  // Redis, the host can kill that connection from the next one instead.
  must_outlast_connection_ =
      phase_ == Phase::Open && setup_.endpoint.protocol == Protocol::Memcached;
  phase_ = Phase::Waiting;
  connection_->abandon(must_outlast_connection_);
  loop_.timers().arm(timer_, loop_.now() + backoff_.on_failure(next_random(random_state_)));
  host_.on_session_closed(reason);
  connection_->fail_groups();
}

void ServerSession::on_failure(const base::Error& error) {
  if (error.code() == base::ErrorCode::Refused) {
    close(error.text() + "; check the pool's user and password");
  } else if (error.code() == base::ErrorCode::TimedOut) {
    close(error.text() + "; check the server, or raise the pool's timeout");
  } else {
    close(error.text());
  }
}

void ServerSession::update(SessionSetup setup) {
  const bool is_same = setup_.endpoint.is_like(setup.endpoint);
  setup_ = std::move(setup);
  backoff_.set_limits(setup_.backoff_min, setup_.backoff_max);
  if (!is_same) {
    close("the server's address or connection settings have changed");
  } else if (is_open()) {
    connection_->set_timeout(setup_.timeout);
  }
}

void ServerSession::on_timer() {
  if (is_open()) {
    // The back-off ends only now, so that it also applies to a server that fails right after
    // opening.
    backoff_.on_success();
    loop_.timers().arm(timer_, loop_.now() + kSessionCheckInterval);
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
  connection_ = std::make_unique<CommandConnection>(
      loop_, CommandConnection::Setup{
                 .on_failure = CommandConnection::OnFailure::to<&ServerSession::on_failure>(this),
                 .on_push = on_push_,
                 .timeout = setup_.opening_timeout,
                 .limits_silence = true,
                 .input_bytes_max = setup_.input_bytes_max});
  connection_->connect(setup_.endpoint);
  host_.on_session_started();
}

}  // namespace kvferry::backend

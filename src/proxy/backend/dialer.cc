#include "proxy/backend/dialer.h"

#include <algorithm>

#include "core/base/check.h"

namespace kvferry::backend {

void Dialer::prepare() noexcept {
  KVF_CHECK(!has_socket());
  stage_ = Stage::Preparing;
}

base::Result<void> Dialer::dial(const Destination& destination, const net::ConnectOptions& options,
                                base::Nanos timeout) {
  KVF_CHECK(!has_socket());  // A second socket would mix two streams of replies.
  if (!destination.address.is_set()) {
    return base::Error(base::ErrorCode::System,
                       "the host name has no address; check the name and the DNS resolver");
  }
  auto opened = loop_.connect(destination.address, options, owner_);
  if (!opened) {
    return std::move(opened).error();
  }
  if (destination.tls != nullptr && !(*opened)->start_tls(destination.tls, destination.host)) {
    return base::Error(base::ErrorCode::System,
                       "cannot start TLS; check the server name in the pool's TLS settings");
  }
  stream_ = std::move(opened).value();
  stage_ = Stage::Connecting;
  if (timeout.count() != 0) {
    wake_after(timeout);
  }
  return {};
}

void Dialer::check(base::Nanos timeout) noexcept {
  KVF_CHECK(has_socket());
  stage_ = Stage::Checking;
  wake_after(timeout);
}

void Dialer::set_up() noexcept {
  KVF_CHECK(stage_ == Stage::Connecting || stage_ == Stage::Checking);
  if (std::exchange(stage_, Stage::Up) == Stage::Connecting) {
    connected_at_ = loop_.now();
  }
  timer_.cancel();
}

void Dialer::set_proven() noexcept {
  is_proven_ = true;
  backoff_.on_success();
}

void Dialer::close() noexcept {
  stage_ = Stage::Down;
  is_proven_ = false;
  stream_.reset();
  timer_.cancel();
  if (delivery_ == Delivery::None) {
    carry_.clear();
  } else {
    delivery_ = Delivery::Cut;  // The owner still reads the carried bytes.
  }
}

void Dialer::wake_at(base::SteadyTime time) noexcept {
  wakes_at_ = time;
  loop_.timers().arm(timer_, time);
}

void Dialer::back_off(std::uint64_t random, base::Millis min, base::Millis max) {
  wake_after(std::clamp(backoff_.on_failure(random), min, max));
}

void Dialer::on_timer() {
  if (is_connected()) {
    owner_.on_wake();
  } else if (has_socket()) {
    owner_.on_too_slow();
  } else {
    owner_.on_wait_over();
  }
}

}  // namespace kvferry::backend

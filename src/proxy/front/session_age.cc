// Session: closes a connection that has reached its maximum age, once the client loses nothing.
#include <linux/sockios.h>
#include <sys/ioctl.h>

#include "proxy/front/redis/resp_client.h"
#include "proxy/front/session.h"

namespace kvferry::front {
namespace {

/// A connection's limit lies up to this far below the maximum age.
constexpr std::uint64_t kAgeJitterPermilleMax = 200;
/// An empty socket buffer accepts this much at once, so the close does not wait for the client.
constexpr std::size_t kAgedOutputBytesMax = std::size_t{8} * 1024;

/// Returns true if the kernel still has output for the client. A request that arrives after the
/// close would reset the connection and discard that output.
bool has_undelivered_output(int fd) {
  int unsent_bytes = 0;
  return ::ioctl(fd, SIOCOUTQ, &unsent_bytes) == 0 && unsent_bytes != 0;
}

}  // namespace

bool Session::is_past_max_age() const {
  // Fibonacci hashing spreads consecutive ids evenly.
  const std::uint64_t fraction = (std::uint64_t{client_id_} * 0x9e3779b97f4a7c15U) >> 32;
  const auto jitter_permille = static_cast<std::int64_t>((fraction * kAgeJitterPermilleMax) >> 32);
  const base::Millis limit = service_.options_.max_age * (1000 - jitter_permille) / 1000;
  return service_.context_.loop.now() - std::max(opened_at_, service_.ages_from_) >= limit;
}

bool Session::end_if_aged() {
  if (phase_ != Phase::Open || !replies_.empty() || !carry_.empty() || holds_ != 0 ||
      !is_past_max_age()) {
    return false;
  }
  // A subscriber would miss messages, and a tracking client invalidations.
  if (is_mid_exchange() || is_listening() || (resp_ != nullptr && resp_->is_tracking()) ||
      stream_->output_bytes() > kAgedOutputBytesMax || stream_->has_waiting_input() ||
      has_undelivered_output(stream_->fd())) {
    return false;
  }
  service_.stats_->connections_aged.add(1);
  end();
  return true;
}

}  // namespace kvferry::front

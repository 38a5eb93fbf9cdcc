#include "core/net/dns_tracker.h"

#include <algorithm>
#include <utility>

#include "core/net/loop.h"

namespace kvferry::net {

base::Millis DnsIntervals::after(const base::Result<Resolution>& answer) const {
  if (!answer) {
    return after_failure;
  }
  const auto& ttl = answer->ttl;
  return std::clamp(ttl ? base::Millis(*ttl) : max, min, max);
}

DnsTracker::DnsTracker(Loop& loop, Resolver& resolver, std::string host, std::uint16_t port,
                       Callback callback, DnsIntervals intervals)
    : loop_(loop),
      resolver_(resolver),
      host_(std::move(host)),
      port_(port),
      callback_(std::move(callback)),
      intervals_(intervals),
      timer_(Timer::Callback::to<&DnsTracker::resolve>(this)) {}

void DnsTracker::start() {
  resolve();
}

void DnsTracker::refresh() {
  if (loop_.now() >= earliest_refresh_) {
    resolve();
  }
}

void DnsTracker::resolve() {
  if (std::exchange(is_resolving_, true)) {
    return;
  }
  timer_.cancel();
  earliest_refresh_ = loop_.now() + intervals_.min;
  resolver_.resolve(
      host_, port_,
      [this, alive = std::weak_ptr<bool>(alive_)](const base::Result<Resolution>& answer) {
        if (!alive.expired()) {
          on_resolved(answer);
        }
      });
}

void DnsTracker::on_resolved(const base::Result<Resolution>& answer) {
  callback_(answer);
  is_resolving_ = false;
  loop_.timers().arm(timer_, loop_.now() + intervals_.after(answer));
}

bool update_address(Address& address, const Resolution& resolution) {
  if (std::ranges::find(resolution.addresses, address) != resolution.addresses.end()) {
    return false;
  }
  address = resolution.addresses.front();
  return true;
}

}  // namespace kvferry::net

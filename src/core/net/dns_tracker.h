// DnsTracker keeps resolving one host name: again when the TTL of an answer expires, after a failed
// lookup, and on request. It reports every answer whole, so its user decides which addresses to
// use.
//
// Lifetime: a tracker may be destroyed during a lookup; the answer is then dropped.
// Threads:  that of the loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "core/base/clock.h"
#include "core/base/result.h"
#include "core/net/address.h"
#include "core/net/resolver.h"
#include "core/net/timer.h"

namespace kvferry::net {

class Loop;

/// The intervals between the lookups of one name.
struct DnsIntervals {
  base::Millis min{1000};    // Raises shorter TTLs, and limits the rate of refresh().
  base::Millis max{60'000};  // Lowers longer TTLs, and applies to answers without a TTL.
  base::Millis after_failure{5000};

  /// Returns the time from `answer` to the next lookup.
  base::Millis after(const base::Result<Resolution>& answer) const;
};

class DnsTracker {
 public:
  /// Receives the result of each lookup. It must not destroy the tracker.
  using Callback = std::function<void(const base::Result<Resolution>&)>;

  /// Sends no query. `loop` and `resolver` must outlive the tracker.
  DnsTracker(Loop& loop, Resolver& resolver, std::string host, std::uint16_t port,
             Callback callback, DnsIntervals intervals = {});
  DnsTracker(const DnsTracker&) = delete;
  DnsTracker& operator=(const DnsTracker&) = delete;

  /// Starts the first lookup. The callback may run before this returns, as it does for a name in
  /// the hosts file.
  void start();
  /// Resolves the name ahead of its TTL, for example after a connection has failed. Does nothing
  /// during a lookup, or when the last one started less than the minimum interval ago.
  void refresh();

  const std::string& host() const noexcept { return host_; }
  std::uint16_t port() const noexcept { return port_; }
  bool is_resolving() const noexcept { return is_resolving_; }

 private:
  void resolve();
  void on_resolved(const base::Result<Resolution>& answer);

  Loop& loop_;
  Resolver& resolver_;
  std::string host_;
  std::uint16_t port_;
  Callback callback_;
  DnsIntervals intervals_;
  Timer timer_;  // Fires when the next lookup is due.
  base::SteadyTime earliest_refresh_{};
  bool is_resolving_ = false;
  // The resolver cannot cancel a lookup, so its callback holds a weak reference to this.
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

/// Chooses one address of a name. Keeps `address` while `resolution` contains it, so that a
/// rotating answer closes no connection, and takes the first one otherwise. Returns whether it
/// changed.
/// `resolution` must have at least one address.
[[nodiscard]] bool update_address(Address& address, const Resolution& resolution);

}  // namespace kvferry::net

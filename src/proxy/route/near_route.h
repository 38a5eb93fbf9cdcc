// NearRoute is the near cache for memcached clients. It keeps its child's replies to reads for a
// short time, and answers later reads of the key itself.
//
// No served item is older than the TTL, counted from when its read was sent. A write, delete or
// touch through the route removes the entry before it is sent and again when it is answered. The
// reply to a concurrent read is not cached (NearCopies).
//
// The cache answers get, gets (if the entry has the backend's CAS value), and mg with only the
// flags v, f, s, c, k, O and q. An mg with other flags goes to the backend.
//
// Source:    docs/reference/routelib.md, "Near caches".
// Threads:   It is used on one worker.
#pragma once

#include <string>
#include <utility>

#include "proxy/route/near_copies.h"
#include "proxy/route/waiting_route.h"

namespace kvferry::route {

class NearRoute final : public WaitingRoute {
 public:
  /// `store` holds the entries. `clock` must outlive the route.
  NearRoute(const RouteSetup& setup, local::NearStore store, const local::StoreTarget& clock,
            const NearOptions& options)
      : WaitingRoute(setup), copies_(std::move(store), clock, options) {}

 private:
  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override;

  void start_read(RouteRun& run, const memcache::MetaFlags& flags);
  void forward(RouteRun& run);
  void take_reply(RouteRun& run);
  bool compose(const memcache::Request& request, const memcache::MetaFlags& flags,
               const NearItem& item);
  void compose_classic(const memcache::Request& request, const NearItem& item);
  void compose_meta(const memcache::Request& request, const memcache::MetaFlags& flags,
                    const NearItem& item);

  NearCopies copies_;
  std::string reply_;  // Used within start() only.
};

}  // namespace kvferry::route

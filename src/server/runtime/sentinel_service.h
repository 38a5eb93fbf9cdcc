// SentinelService: serves `sentinel_listen` from the state of the ring.
//
// A node that has lost its quorum names no primary, and closes its clients' connections. They would
// otherwise keep them and get errors, although the other nodes can serve them.
//
// Threads: control.
#pragma once

#include <memory>
#include <optional>

#include "core/base/result.h"
#include "core/net/timer.h"
#include "ring/node/sentinel/sentinel_server.h"
#include "server/runtime/control_context.h"
#include "server/runtime/reload/plan_publisher.h"
#include "server/runtime/ring_service.h"
#include "server/runtime/worker/worker_set.h"

namespace kvferry::runtime {

inline constexpr base::Millis kSentinelReviewInterval{200};
/// An election takes much less time than this.
inline constexpr base::Millis kTimeWithoutQuorumMax{3'000};

class SentinelService final : private ring::SentinelHost {
 public:
  /// The references must outlive the service.
  struct Setup {
    const ControlContext& control;
    const WorkerSet& workers;
    const RingService& ring;
    const PlanPublisher& plans;
    front::ClientLimit& clients;
  };

  explicit SentinelService(const Setup& setup) : setup_(setup) {}

  /// The first call opens the port, if `node` has one.
  base::Result<void> prepare(const ring::NodeConfig& node);
  void stop_listening();

 private:
  void review();
  void close_clients();

  // ring::SentinelHost
  bool admit_client() override { return setup_.clients.try_enter(); }
  void on_client_left() override { setup_.clients.leave(); }
  net::TlsContextPtr client_tls() override;

  Setup setup_;
  std::string name_;
  std::optional<base::SteadyTime>
      quorum_at_;  // When the node last had one, unless it was long ago.
  std::unique_ptr<ring::SentinelServer> server_;
  net::Timer timer_{net::Timer::Callback::to<&SentinelService::review>(this)};
};

}  // namespace kvferry::runtime

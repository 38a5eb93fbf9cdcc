// PlainModeGuard: keeps a node without convergence from serving while a peer versions its writes.
// That peer refuses this node's writes, so they would be acknowledged here and missing there.
//
// The guard asks the peers after a start with `convergence: off`, and whenever a peer with
// convergence has connected. A ring whose files never mention convergence therefore sees no request
// of it. The clients' requests wait for the answers:
//
//   Open --a reason to ask--> Asking --no peer versions its writes--> Open
//                               |  ^
//                 a peer does   v  | the next request
//                              Shut
//
// Threads: Each object belongs to one worker thread, and only that thread uses it.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>

#include "core/call/target.h"
#include "core/net/loop.h"
#include "core/net/timer.h"
#include "core/request/route_request.h"
#include "ring/node/node_plan.h"
#include "ring/node/peer_table.h"
#include "ring/service/coordinator.h"

namespace kvferry::ring {

/// The guard waits this long for a peer's connection and its answer. After that, the peer counts as
/// down.
inline constexpr base::Millis kPlainProbeTimeMax{1'000};
inline constexpr base::Millis kPlainProbePause{10};

class PlainModeHost {
 public:
  virtual const PeerTable::Peers& present_peers() const = 0;
  /// Serves a request that has waited.
  virtual void send_plain(call::Call& call, request::RouteRequest& request,
                          const LevelOverride& wanted) = 0;

 protected:
  ~PlainModeHost() = default;
};

/// As a target, the guard passes the peers' requests to `store`, and notices their greetings.
class PlainModeGuard final : public call::Target {
 public:
  /// All arguments but `plan` must outlive the guard.
  PlainModeGuard(PlainModeHost& host, net::Loop& loop, call::CallPool& calls, call::Target& store,
                 const NodePlan& plan);

  /// Whether a client's request may be served now. If not, it must be passed to hold().
  bool is_open() const noexcept {
    return stage_ == Stage::Open && greetings_->load(std::memory_order_relaxed) == seen_greetings_;
  }
  void hold(call::Call& call, const redis::Request& request, const LevelOverride& wanted);
  void hold(call::Call& call, const memcache::Request& request, const LevelOverride& wanted);
  /// Fails the waiting requests.
  void shut();
  bool is_idle() const noexcept { return waiting_.empty() && unanswered_ == 0; }

  void send(call::Call& call, const redis::Request& request) override;
  void send(call::Call& call, const memcache::Request& request) override;

 private:
  enum class Stage : std::uint8_t { Open, Asking, Shut };
  struct Waiting {
    call::Call* call;
    std::unique_ptr<request::RouteRequest> request;
    LevelOverride wanted;
  };

  void wait(Waiting waiting);
  void ask();
  void probe(PeerNode& peer);
  void on_timer();
  void finish();

  PlainModeHost& host_;
  net::Loop& loop_;
  call::CallPool& calls_;
  call::Target& store_;
  const bool is_redis_;
  const std::shared_ptr<std::atomic<std::uint32_t>> greetings_;
  std::uint32_t seen_greetings_ = 0;
  Stage stage_;
  /// The clients' in-flight limits bound this queue.
  std::deque<Waiting> waiting_;
  base::SteadyTime connected_by_;  // Until then, the guard waits for missing connections.
  base::SteadyTime answered_by_;
  std::size_t unanswered_ = 0;
  bool has_asked_ = false;
  bool has_versioned_peer_ = false;
  net::Timer timer_{net::Timer::Callback::to<&PlainModeGuard::on_timer>(this)};
};

}  // namespace kvferry::ring

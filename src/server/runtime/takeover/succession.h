// Succession: the new process's side of an upgrade in place.
//
//   begin() --> the server starts as usual --> commit() --> the plan is published --> resume()
//
// Until commit() succeeds, this process accepts no connection and changes nothing that the
// predecessor uses. Without a predecessor the later steps do nothing.
//
// Threads: control.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "core/base/clock.h"
#include "core/base/result.h"
#include "core/net/socket.h"
#include "core/net/timer.h"
#include "core/takeover/channel.h"
#include "ring/hints/hint_queues.h"
#include "ring/hints/open_hints.h"
#include "server/runtime/reload/plan.h"
#include "server/runtime/takeover/arrivals.h"
#include "server/runtime/takeover/takeover_context.h"
#include "store/cache/snapshot_loader.h"

namespace kvferry::runtime {

class LateHints;

class Succession {
 public:
  struct Hooks {
    /// Returns true while the first lookup of a backend or of the ring's members is under way.
    std::function<bool()> is_resolving;
    std::function<void()> publish;
  };

  /// The objects that `context` refers to must outlive this one.
  Succession(const TakeoverContext& context, Hooks hooks);
  Succession(const Succession&) = delete;
  Succession& operator=(const Succession&) = delete;
  /// Destroy it after every listener, which would otherwise remove the predecessor's files.
  ~Succession();

  /// Receives the listening sockets of the process at `takeover_socket`. If there is none, it
  /// loads the store's snapshot instead. It fails if that process is another instance.
  base::Result<void> begin();
  /// Returns true between begin() and commit() if there is a predecessor.
  bool is_under_way() const { return predecessor_.is_open(); }
  /// Returns true between commit() and the moment when the workers get the clients.
  bool holds_clients() const { return gate_ != nullptr; }
  /// Opens a ring node's hints. If the predecessor holds them, commit() opens the files.
  /// Hints record the writes that other nodes have missed.
  base::Result<std::unique_ptr<convergence::HintQueues>> open_hints(
      const ring::ConvergenceOptions& options);
  /// Receives the store and the clients of `listeners`, and replaces the predecessor. Call this as
  /// the last step of the start that can fail.
  base::Result<void> commit(const std::vector<ListenerPlan>& listeners);
  /// Passes the clients to the workers and lets them accept more, once the control loop runs and
  /// the first lookups are done. Requests would fail before that.
  void resume();
  /// Reports to the predecessor why the start has failed.
  void abandon(const base::Error& error) { predecessor_.fail(error.text()); }

 private:
  base::Result<void> receive_listeners();
  base::Result<void> check_predecessor() const;
  base::Result<void> receive_state();
  base::Result<void> check_items(const store::SnapshotCounts& counts) const;
  void apply_end(takeover::Received<takeover::End> end);
  void resume_when_resolved();
  base::Log& log() const { return *context_.control.log; }

  const TakeoverContext context_;
  const Hooks hooks_;
  takeover::Channel predecessor_;
  takeover::Channel requester_;  // It has asked the predecessor for the upgrade.
  takeover::Offer offer_;
  net::Fd snapshot_lock_;
  LateHints* late_hints_ = nullptr;  // The convergence hub owns it.
  store::SnapshotCounts items_;
  std::vector<ArrivingClient> clients_;
  std::vector<net::Fd> surplus_listeners_;
  std::unique_ptr<AcceptGate> gate_;  // It exists from the commit until the clients are resumed.
  bool awaits_resume_ = false;
  base::SteadyTime resolve_deadline_{};
  net::Timer resume_timer_;
};

}  // namespace kvferry::runtime

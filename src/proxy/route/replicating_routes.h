// These routes send a request to all of their children.
//
// Source:    docs/routelib.md.
// Threads:   They are used on one worker.
#pragma once

#include <cstdint>
#include <optional>

#include "proxy/route/final_error.h"
#include "proxy/route/replicated_pin.h"
#include "proxy/route/waiting_route.h"

namespace kvferry::route {

/// The base of routes that send a write to more than one child.
class ReplicatingRoute : public WaitingRoute {
 public:
  ReplicatingRoute(const RouteSetup& setup, Replication replication)
      : WaitingRoute(setup), replication_(std::move(replication)) {}

  call::RedisPinPtr pin(call::Call& call, const redis::Request& request, call::PinUse use) final {
    return pin_replicated(setup(), replication_, call, request, use);
  }

 protected:
  const Replication& replication() const { return replication_; }

 private:
  Replication replication_;
};

/// Returns the first reply that is not an error, or the first hit if `wants_hit` is set. Without
/// one, it returns the best of all replies.
class AllFastestRoute final : public ReplicatingRoute {
 public:
  AllFastestRoute(const RouteSetup& setup, bool wants_hit, std::optional<base::Micros> wait,
                  FinalErrors final_errors = FinalErrors::Ignore)
      : ReplicatingRoute(setup, {}),
        wants_hit_(wants_hit),
        final_errors_(final_errors),
        wait_(wait) {}

 private:
  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override;

  bool wants_hit_;
  FinalErrors final_errors_;
  std::optional<base::Micros> wait_;
};

/// Waits for all children. Returns the first error in their order, or else the last child's reply.
class AllSyncRoute final : public ReplicatingRoute {
 public:
  /// With `returns_worst`, a miss or a refused write takes precedence over a success.
  explicit AllSyncRoute(const RouteSetup& setup, bool returns_worst = false)
      : ReplicatingRoute(setup, {.is_awaited = true}), returns_worst_(returns_worst) {}

 private:
  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override;

  bool returns_worst_;
};

/// Replies once more than half of its children have the same outcome, such as a hit, NOT_STORED or
/// an error. Without a majority it returns the most frequent outcome, and the worst among equals.
class AllMajorityRoute final : public ReplicatingRoute {
 public:
  explicit AllMajorityRoute(const RouteSetup& setup) : ReplicatingRoute(setup, {}) {}

 private:
  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override;
};

/// Waits for no child, and answers as if no item existed.
class AllAsyncRoute final : public ReplicatingRoute {
 public:
  explicit AllAsyncRoute(const RouteSetup& setup) : ReplicatingRoute(setup, {}) {}

 private:
  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override;
};

/// Returns the reply of its first child, and mirrors the request to the others. With one child it
/// is a direct route that sees the replies.
class SplitRoute final : public ReplicatingRoute {
 public:
  explicit SplitRoute(const RouteSetup& setup, const SplitOptions& options = {})
      : ReplicatingRoute(setup,
                         {.percent = options.percent, .is_mirror = true, .sample = options.sample}),
        writes_only_(options.writes_only) {}

 private:
  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override;
  bool is_copied(const request::RouteRequest& request) const;

  bool writes_only_;
};

}  // namespace kvferry::route

// These routes send a request to all of their children. The comments describe the requests that the
// first child does not lead (replicating_route.h).
//
// Source:    docs/reference/routelib.md.
// Threads:   They are used on one worker.
#pragma once

#include <cstdint>
#include <optional>

#include "proxy/route/final_error.h"
#include "proxy/route/replicas/replicating_route.h"

namespace kvferry::route {

/// Returns the first reply that is not an error, or the first hit if `wants_hit` is set. Without
/// one, it returns the best of all replies.
class AllFastestRoute final : public ReplicatingRoute {
 public:
  AllFastestRoute(const RouteSetup& setup, bool wants_hit, std::optional<base::Micros> wait,
                  FinalErrors final_errors = FinalErrors::Ignore)
      : ReplicatingRoute(setup, {.quorum = Quorum::Any, .wait = wait, .wants_hit = wants_hit}),
        final_errors_(final_errors) {}

 private:
  void start_unled(RouteRun& run) override;
  void on_unled_wait_over(RouteRun& run) override;

  FinalErrors final_errors_;
};

/// Waits for all children. Returns the first error in their order, or else the last child's reply.
class AllSyncRoute final : public ReplicatingRoute {
 public:
  /// With `returns_worst`, a miss or a refused write takes precedence over a success.
  explicit AllSyncRoute(const RouteSetup& setup, bool returns_worst = false)
      : ReplicatingRoute(setup, {.quorum = Quorum::All, .returns_worst = returns_worst}) {}

 private:
  void start_unled(RouteRun& run) override;
  void on_unled_wait_over(RouteRun& run) override;
};

/// Replies once more than half of its children have the same outcome, such as a hit, NOT_STORED or
/// an error. Without a majority it returns the most frequent outcome, and the worst among equals.
class AllMajorityRoute final : public ReplicatingRoute {
 public:
  explicit AllMajorityRoute(const RouteSetup& setup)
      : ReplicatingRoute(setup, {.quorum = Quorum::Majority}) {}

 private:
  void start_unled(RouteRun& run) override;
  void on_unled_wait_over(RouteRun& run) override;
};

/// Waits for no child, and answers as if no item existed.
class AllAsyncRoute final : public ReplicatingRoute {
 public:
  explicit AllAsyncRoute(const RouteSetup& setup)
      : ReplicatingRoute(setup, {.quorum = Quorum::None}) {}

 private:
  void start_unled(RouteRun& run) override;
  void on_unled_wait_over(RouteRun& run) override;
};

/// Returns the reply of its first child, and mirrors the request to the others. With one child it
/// is a direct route that sees the replies.
class SplitRoute final : public ReplicatingRoute {
 public:
  explicit SplitRoute(const RouteSetup& setup, const SplitOptions& options = {},
                      bool is_mirror = true)
      : ReplicatingRoute(setup, {.is_mirror = is_mirror,
                                 .share = {.percent = options.percent, .sample = options.sample},
                                 .writes_only = options.writes_only}) {}

 private:
  void start_unled(RouteRun& run) override;
  void on_unled_wait_over(RouteRun& run) override;
};

}  // namespace kvferry::route

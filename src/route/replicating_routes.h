// Routes that send each request to all of their children.
//
// Source: docs/routelib.md. Threads: one worker.
#pragma once

#include <cstdint>
#include <optional>

#include "route/final_error.h"
#include "route/replicated_pin.h"
#include "route/waiting_route.h"

namespace kvferry::route {

/// The base of routes that send a write to more than one child.
class ReplicatingRoute : public WaitingRoute {
 public:
  ReplicatingRoute(const RouteSetup& setup, const Replication& replication)
      : WaitingRoute(setup), replication_(replication) {}

  call::RedisPinPtr pin(call::Call& call, const redis::Request& request, call::PinUse use) final {
    return pin_replicated(setup(), replication_, call, request, use);
  }

 protected:
  const Replication& replication() const { return replication_; }

 private:
  Replication replication_;
};

/// Answers with the first answer that is no error (or, with `wants_hit`, the first hit), else with
/// the best of all.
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

/// Waits for all; answers with the first error in the order of the children, else with the last
/// child's answer.
class AllSyncRoute final : public ReplicatingRoute {
 public:
  explicit AllSyncRoute(const RouteSetup& setup) : ReplicatingRoute(setup, {.is_awaited = true}) {}

 private:
  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override;
};

/// Waits for none, and answers as if no item existed.
class AllAsyncRoute final : public ReplicatingRoute {
 public:
  explicit AllAsyncRoute(const RouteSetup& setup) : ReplicatingRoute(setup, {}) {}

 private:
  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override;
};

/// Which requests the other children of a split get.
struct SplitOptions {
  std::uint32_t percent = 100;  // Of keys; those of one key all go the same way.
  bool writes_only = false;     // What may change an item, and transactions.
};

/// Waits for its first child and answers with what that says; the others get copies. With that
/// child only it is a direct route that looks at the answers.
class SplitRoute final : public ReplicatingRoute {
 public:
  explicit SplitRoute(const RouteSetup& setup, const SplitOptions& options = {})
      : ReplicatingRoute(setup, {.percent = options.percent, .is_mirror = true}),
        writes_only_(options.writes_only) {}

 private:
  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override;
  bool is_copied(const request::RouteRequest& request) const;

  bool writes_only_;
};

}  // namespace kvferry::route

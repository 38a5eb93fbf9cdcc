// These routes try other children when one returns an error or, optionally, a miss. A write goes on
// only if may_repeat_write() allows it, and if the failed children have room to remember its keys
// (failover_writes.h). A route that goes on after a miss also tells its further children about each
// write (replicas/further_copies.h).
//
// Source:    docs/reference/routelib.md, "Routes" (route_failover and route_zfailover).
// Threads:   They are used on one worker.
#pragma once

#include <cstdint>
#include <optional>

#include "proxy/pool/failed_over_keys.h"
#include "proxy/route/final_error.h"
#include "proxy/route/route_spec.h"
#include "proxy/route/waiting_route.h"

namespace kvferry::route {

struct FailoverOptions {
  /// A read also fails over after a miss.
  bool goes_on_after_miss = false;
  /// One request is sent to at most this many children. 0 means all.
  std::uint32_t tries_max = 0;
  /// Each request shuffles the children after the first `fixed_children`.
  bool shuffles = false;
  std::uint32_t fixed_children = 0;
  /// The timeout for each child.
  std::optional<base::Micros> wait{};
  std::uint64_t seed = 1;
  FinalErrors final_errors = FinalErrors::Ignore;
  /// A memcached delete also fails over after NOT_FOUND.
  bool deletes_until_found = false;
  /// An error whose ErrorClass has no bit here is final.
  std::uint8_t error_classes = kAllErrorClasses;
  /// Each request earns `budget` failovers, of which at most `budget_burst` are saved.
  double budget = 1;
  double budget_burst = 1;
  /// The last child is a null route, which any failed write may reach, because it stores nothing.
  bool ends_in_null = false;
  /// The children are ways to the same keys, so a write that goes on diverts nothing.
  bool has_same_data = false;
};

/// Tries its children in turn until one gives a good reply. If none does, it returns the last miss,
/// or else the last reply. It counts each try after a request's first.
class FailoverRoute final : public WaitingRoute {
 public:
  FailoverRoute(const RouteSetup& setup, const FailoverOptions& options);

  const RouteChild* usual_child() const override {
    const bool has_fixed_first = !options_.shuffles || options_.fixed_children != 0;
    const bool awaits_error = !options_.goes_on_after_miss && !options_.deletes_until_found;
    return has_fixed_first && awaits_error ? children().data() : nullptr;
  }
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request, call::PinUse use) override;

 private:
  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override;

  bool admits_on_later_pin(call::Call& call, const request::RedisCommandOrBlock& ask,
                           std::uint32_t child) override;

  /// Returns the keys that the try with that number writes in place of the failed ones before it.
  pool::FailedOverKeys keys_of_try(RouteRun& run, std::uint32_t number) const;
  void answer_with(RouteRun& run, std::uint32_t child) const;
  bool updates_copies(RouteRun& run) const;
  bool may_go_on(RouteRun& run);
  void go_on(RouteRun& run);
  bool spend_budget();
  bool is_good(RouteRun& run, std::uint32_t child) const;
  /// Returns a child that has given a good answer or a final error, even a late one.
  std::optional<std::uint32_t> find_answer(RouteRun& run) const;
  void answer_without_good(RouteRun& run);
  void shuffle(RouteRun& run);

  FailoverOptions options_;
  std::uint32_t tries_max_;
  std::uint64_t random_state_;
  double saved_failovers_;
};

/// Asks its first child, which is in the local zone. Without a good reply it asks all others at
/// once, and returns the first hit, or else the best reply. It counts the requests that fail over.
class ZoneFailoverRoute final : public WaitingRoute {
 public:
  ZoneFailoverRoute(const RouteSetup& setup, bool goes_on_after_miss,
                    FinalErrors final_errors = FinalErrors::Ignore)
      : WaitingRoute(setup), goes_on_after_miss_(goes_on_after_miss), final_errors_(final_errors) {}

  const RouteChild* usual_child() const override {
    return goes_on_after_miss_ ? nullptr : children().data();
  }

 private:
  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override;
  void answer(RouteRun& run) const;
  bool updates_copies(RouteRun& run) const;
  bool is_settled_locally(RouteRun& run) const;
  pool::FailedOverKeys keys_of_others(RouteRun& run) const;

  bool goes_on_after_miss_;
  FinalErrors final_errors_;
};

}  // namespace kvferry::route

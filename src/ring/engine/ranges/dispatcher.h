// Dispatcher: the coordinator's side of the logs. It keeps one Submitter for each log that this
// node's clients use.
//
// Lifetime: RangeParts owns it.
// Threads:  one.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "ring/engine/ranges/log_layout.h"
#include "ring/engine/ranges/waits.h"
#include "ring/engine/state/operation.h"
#include "ring/log/submitter.h"
#include "ring/topology/bucket_types.h"

namespace kvferry::convergence {

struct RangeParts;
struct SharedState;

/// The way to one log. While a range has none, its requests wait in a route with the zero ballot.
class Route final : private log::Outbox {
 public:
  Route(RangeParts& parts, const LogRange& range, const Stamp& ballot_in);
  virtual ~Route() = default;

  const Stamp ballot;
  log::Submitter submitter;
  std::optional<base::SteadyTime> retired_at;  // Since when the range has had another log.
  bool is_touched = false;

 private:
  void send(NodeId to, const log::Message& message) override;
  void send_ahead(NodeId to, const log::Message& message) override;
  const Grace& grace() const override;

  RangeParts& parts_;
};

class Dispatcher {
 public:
  explicit Dispatcher(RangeParts& parts);

  /// Works like Engine::submit(), but counts nothing.
  void submit(RequestBatch batch, BatchHandler done);

  Waits& waits() noexcept { return waits_; }

  /// `range` belongs to the present layout. The route lives as long as it has submissions.
  Route& route_of(const LogRange& range);
  /// Makes the next pump() send the route's submissions.
  void touch(Route& route);
  /// Whether a majority of `voters` is up and answers promptly.
  bool has_majority(std::span<const NodeId> voters) const;
  /// Whether another datacenter than that of the logs orders the bucket's keys.
  bool is_unlogged(const ring::BucketType& bucket) const;
  /// Whether one of `keys` is in such a bucket.
  bool has_unlogged(std::span<const std::string_view> keys) const;

  /// Holds new batches back until the next epoch, or for a moment if none begins. `done` runs when
  /// the open ones have ended, or have had their time.
  void hold(base::Callback<void()> done);
  bool is_holding() const;

  /// As log::Submitter::requests_of().
  std::string_view requests_of(const Stamp& ballot, std::uint64_t number) const;
  /// `message` is an Answer or LeaderNews.
  void on_message(const Stamp& ballot, log::Message message);
  /// Follows the logs that the owners have announced. The Node calls it whenever it wakes.
  void step();
  void tick();
  void pump();
  void resend();
  bool is_idle() const noexcept { return routes_.empty() && retired_.empty(); }

 private:
  Stamp latest_ballot(const LogRange& range) const;
  void review(Route& route);
  void await_open_batches(base::SteadyTime end, base::Callback<void()> done);

  RangeParts& parts_;
  SharedState& node_;
  std::map<std::uint64_t, std::unique_ptr<Route>> routes_;  // By shape.
  std::vector<std::unique_ptr<Route>> retired_;
  std::multimap<Stamp, Route*> by_ballot_;
  std::vector<Route*> touched_;
  Stamp epoch_;
  base::SteadyTime probe_at_{};
  Stamp held_epoch_;
  base::SteadyTime held_until_{};
  Waits waits_;
};

}  // namespace kvferry::convergence

// Decides from replication states whether a replica may serve reads.
//
// Threads: values and pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "backend/topology_options.h"
#include "base/clock.h"
#include "topology/role_replies.h"

namespace kvferry::topology {

/// The replication offsets of a primary over time. They give a replica's lag in time, which Redis
/// does not report: a replica is late by as long as the primary has been ahead of its offset.
class OffsetHistory {
 public:
  /// A full history drops every second sample, so it covers any period, ever more coarsely.
  static constexpr std::size_t kSamplesMax = 128;

  /// Keeps what offset_at() needs for the times from `keep_from` on.
  void add(base::SteadyTime time, const ReplicationState& primary, base::SteadyTime keep_from);
  /// Returns the last offset that was sampled at or before `time`, or 0.
  std::uint64_t offset_at(base::SteadyTime time) const;
  /// The replication id of the samples. It is empty if there are none.
  const std::string& id() const { return id_; }

 private:
  struct Sample {
    base::SteadyTime time;
    std::uint64_t offset = 0;
  };

  std::string id_;
  std::vector<Sample> samples_;
};

inline bool limits_lag(const backend::ReadOptions& reads) {
  return reads.max_lag_bytes != 0 || reads.max_lag_time.count() != 0;
}

/// Returns the value for Replica::problem. The replica was asked at `time`.
std::string_view replica_problem(const ReplicationState& replica, base::SteadyTime time,
                                 const OffsetHistory& primary, const backend::ReadOptions& reads);

}  // namespace kvferry::topology

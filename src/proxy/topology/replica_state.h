// Decides from replication states whether a replica may serve reads.
//
// Threads: values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "proxy/backend/topology_options.h"
#include "proxy/topology/role_replies.h"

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

/// What the answers of a primary have shown.
struct PrimaryRecord {
  OffsetHistory offsets;
  /// When the latest question was asked that it has answered while it was not loading.
  base::SteadyTime alive_at{};
};

/// What the answers of a replica have shown.
///
/// A replica whose link is down keeps serving reads while its primary is dead. It is cut off, until
/// its link is up again, if it has lost its data or if the primary has outlived the link. Only an
/// answer to a question that was asked after the replica's report proves the latter.
class ReplicaRecord {
 public:
  /// Takes the answer to a question of `asked_at`, which has arrived at `now`.
  void add(ReplicationState state, base::SteadyTime asked_at, base::SteadyTime now);
  /// Must be called after each answer of the replica's primary.
  void compare(const PrimaryRecord& primary);
  /// Makes the replica unusable until its link is up.
  void cut_off() { is_cut_off_ = true; }

  /// Whether the primary must be asked, because the replica may not be following it.
  bool is_in_doubt(const PrimaryRecord& primary) const;
  /// Returns the value for Replica::problem. add() must have been called.
  std::string_view problem(const PrimaryRecord& primary, const backend::ReadOptions& reads) const;

 private:
  std::string_view lag_problem(const OffsetHistory& primary,
                               const backend::ReadOptions& reads) const;

  ReplicationState state_;
  base::SteadyTime asked_at_{};
  /// When the state of the link and the replication id were first seen as they are in state_.
  base::SteadyTime changed_at_ = base::SteadyTime::max();
  bool is_cut_off_ = false;
};

}  // namespace kvferry::topology

#include "proxy/topology/replica_state.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace kvferry::topology {

void OffsetHistory::add(base::SteadyTime time, const ReplicationState& primary,
                        base::SteadyTime keep_from) {
  if (primary.history != id_) {
    id_ = primary.history;
    samples_.clear();
  }
  if (const auto kept = std::ranges::upper_bound(samples_, keep_from, {}, &Sample::time);
      kept != samples_.begin()) {
    samples_.erase(samples_.begin(), std::prev(kept));
  }
  if (samples_.size() == kSamplesMax) {
    // Thinning by time, and not by position, keeps the remaining samples evenly spread.
    const auto spacing = (time - samples_.front().time) / static_cast<int>(kSamplesMax / 2);
    std::vector<Sample> thinned;
    for (const Sample& sample : samples_) {
      if (thinned.empty() || sample.time - thinned.back().time > spacing) {
        thinned.push_back(sample);
      }
    }
    samples_.swap(thinned);
  }
  samples_.push_back({time, primary.offset});
}

std::uint64_t OffsetHistory::offset_at(base::SteadyTime time) const {
  const auto later = std::ranges::upper_bound(samples_, time, {}, &Sample::time);
  return later == samples_.begin() ? 0 : std::prev(later)->offset;
}

void ReplicaRecord::add(ReplicationState state, base::SteadyTime asked_at, base::SteadyTime now) {
  const bool has_changed = state.is_link_up != state_.is_link_up || state.history != state_.history;
  changed_at_ = has_changed ? now : std::min(changed_at_, now);
  // A full sync that fails may leave the replica empty, with a lower offset.
  is_cut_off_ =
      !state.is_link_up && (is_cut_off_ || !state.has_data || state.offset < state_.offset);
  state_ = std::move(state);
  asked_at_ = asked_at;
}

void ReplicaRecord::compare(const PrimaryRecord& primary) {
  is_cut_off_ = is_cut_off_ || (!state_.is_link_up && primary.alive_at >= changed_at_);
}

bool ReplicaRecord::is_in_doubt(const PrimaryRecord& primary) const {
  return state_.is_link_up ? !state_.history.empty() && state_.history != primary.offsets.id()
                           : !is_cut_off_;
}

std::string_view ReplicaRecord::problem(const PrimaryRecord& primary,
                                        const backend::ReadOptions& reads) const {
  if (state_.role != Role::Replica) {
    return "it is not a replica";
  }
  if (state_.is_loading) {
    return "it is loading";
  }
  if (!state_.is_link_up && is_cut_off_) {
    return "its link to the primary is down";
  }
  if (state_.is_link_up && !primary.offsets.id().empty() && is_in_doubt(primary) &&
      (limits_lag(reads) || primary.alive_at >= changed_at_)) {
    return "it replicates another primary";
  }
  return limits_lag(reads) ? lag_problem(primary.offsets, reads) : std::string_view();
}

std::string_view ReplicaRecord::lag_problem(const OffsetHistory& primary,
                                            const backend::ReadOptions& reads) const {
  if (primary.id().empty() || primary.id() != state_.history) {
    return "its lag is unknown, because the primary has not reported its offset";
  }
  const std::uint64_t ahead = std::max(primary.offset_at(asked_at_), state_.offset) - state_.offset;
  // A replica whose link is down for too long counts as late, because a primary that seems dead may
  // be taking writes behind a partition.
  const base::SteadyTime oldest = asked_at_ - reads.max_lag_time;
  const bool is_late =
      reads.max_lag_time.count() != 0 &&
      (primary.offset_at(oldest) > state_.offset || (!state_.is_link_up && changed_at_ < oldest));
  const bool is_behind = reads.max_lag_bytes != 0 && ahead > reads.max_lag_bytes;
  return is_late || is_behind ? "its lag exceeds max_lag" : "";
}

}  // namespace kvferry::topology

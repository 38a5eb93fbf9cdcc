#include "topology/replica_state.h"

#include <algorithm>
#include <iterator>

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

std::string_view replica_problem(const ReplicationState& replica, base::SteadyTime time,
                                 const OffsetHistory& primary, const backend::ReadOptions& reads) {
  if (replica.role != Role::Replica) {
    return "it is not a replica";
  }
  if (replica.is_loading) {
    return "it is loading";
  }
  if (!replica.is_link_up) {
    return "its link to the primary is down";
  }
  if (!limits_lag(reads)) {
    return {};
  }
  if (primary.id().empty()) {
    return "its lag is unknown, because the primary has not reported its offset";
  }
  if (primary.id() != replica.history) {
    return "it replicates another primary";
  }
  const std::uint64_t ahead = std::max(primary.offset_at(time), replica.offset) - replica.offset;
  const bool is_late = reads.max_lag_time.count() != 0 &&
                       primary.offset_at(time - reads.max_lag_time) > replica.offset;
  const bool is_behind = reads.max_lag_bytes != 0 && ahead > reads.max_lag_bytes;
  return is_late || is_behind ? "its lag exceeds max_lag" : "";
}

}  // namespace kvferry::topology

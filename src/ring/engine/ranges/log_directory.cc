#include "ring/engine/ranges/log_directory.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "ring/engine/state/node_context.h"
#include "ring/model/key_name.h"

namespace kvferry::convergence {

LogDirectory::LogDirectory(const NodeContext& node)
    : node_(node), ordering_{.datacenter = node.settings.options.ordering_datacenter} {}

bool LogDirectory::has_followed_store() const {
  return generation_ == node_.state.generation();
}

bool LogDirectory::follow_store() {
  if (has_followed_store()) {
    return false;
  }
  // The store may have been flushed, which ends all its logs. If this node kept announcing those
  // logs, it and its peers would rejoin them.
  own_statuses_.clear();
  generation_ = node_.state.generation();
  return true;
}

const std::shared_ptr<const LogLayout>& LogDirectory::layout() const {
  if (layout_ == nullptr || layout_->layout != node_.roster.layout() ||
      layout_->stamp != ordering_.stamp || layout_->ordering_datacenter != ordering_.datacenter) {
    layout_ =
        std::make_shared<LogLayout>(node_.roster.layout(), ordering_.datacenter, ordering_.stamp);
  }
  return layout_;
}

bool LogDirectory::is_on() const {
  return node_.state.get().log.phase != LogPhase::Off && !layout()->ranges.empty();
}

log::Tuning LogDirectory::tuning() const {
  const Settings& settings = node_.settings;
  log::Tuning tuning{settings.log, std::max(settings.remote_timeout, settings.retry_window),
                     settings.own_rack_grace};
  tuning.removed_for_test = settings.removed_for_test;
  const auto own = std::ranges::count(node_.layout().ranges(), true, &Range::is_own);
  const auto shares = static_cast<std::size_t>(std::max<std::ptrdiff_t>(own, 1));
  tuning.tail_bytes_max /= shares;
  tuning.kept_bytes_max = node_.kept_bytes_max / shares;
  tuning.balances_leaders = node_.layout().ranges().size() > 1;
  return tuning;
}

const RangeStatus* LogDirectory::status_of(NodeId id, const LogRange& range) const {
  const std::vector<RangeStatus>* statuses = has_followed_store() ? &own_statuses_ : nullptr;
  if (id != node_.self()) {
    const NodeStatus* const status = node_.peers.status(id);
    const bool is_known = status != nullptr && status->state.epoch == node_.state.epoch();
    statuses = is_known && status->log ? &status->log->ranges : nullptr;
  }
  for (std::size_t i = 0; statuses != nullptr && i < statuses->size(); ++i) {
    if ((*statuses)[i].config.shape == range.shape) {
      return &(*statuses)[i];
    }
  }
  return nullptr;
}

void LogDirectory::set_own_statuses(std::vector<RangeStatus> statuses) {
  own_statuses_ = std::move(statuses);
  std::erase_if(last_leaders_,
                [this](const auto& one) { return layout()->find(one.first) == nullptr; });
  for (const RangeStatus& status : own_statuses_) {
    if (!status.config.ballot.is_zero()) {
      last_leaders_[status.config.shape] = status.leader;
    }
  }
}

NodeId LogDirectory::last_leader_of(const LogRange& range) const {
  const auto found = last_leaders_.find(range.shape);
  return found == last_leaders_.end() ? NodeId() : found->second;
}

const RangeHistory* LogDirectory::history_of(NodeId id, const LogRange& range) const {
  const NodeStatus* const status = node_.peers.status(id);
  if (status == nullptr || !status->integrity || status->state.epoch != node_.state.epoch()) {
    return nullptr;
  }
  const std::vector<RangeHistory>& histories = status->integrity->ranges;
  const auto found = std::ranges::find(histories, range.shape, &RangeHistory::shape);
  return found == histories.end() ? nullptr : &*found;
}

bool LogDirectory::guards_commits(const LogConfig& config) const {
  return node_.state.get().trace.has_value() && config.voters.size() > 2;
}

bool LogDirectory::has_majority(std::span<const NodeId> voters) const {
  return 2 * std::ranges::count_if(voters,
                                   [this](NodeId id) { return node_.peers.is_responsive(id); }) >
         std::ssize(voters);
}

bool LogDirectory::is_unlogged(const ring::BucketType& bucket) const {
  const auto datacenters = node_.layout().datacenters();
  const std::string& name = bucket.ordering_datacenter;
  return !name.empty() && name != datacenters[layout()->datacenter].name &&
         !(name == ring::kLocalOrdering && datacenters.size() == 1);
}

bool LogDirectory::has_unlogged(std::span<const std::string_view> keys) const {
  return std::ranges::any_of(keys, [this](std::string_view key) {
    const ring::BucketType* const bucket = node_.buckets.find(plain_key_of(key));
    return bucket != nullptr && is_unlogged(*bucket);
  });
}

Stamp LogDirectory::latest_ballot(const LogRange& range) const {
  Stamp latest;
  for (const Owner& owner : range.range->owners) {
    if (const RangeStatus* const status = status_of(owner.id, range)) {
      latest = std::max(latest, status->config.ballot);
    }
  }
  return latest;
}

const RangeStatus* LogDirectory::leader_status_of(const LogRange& range) const {
  const RangeStatus* found = nullptr;
  std::pair<Stamp, log::Term> latest;
  for (const NodeId voter : range.voters) {
    const RangeStatus* const status = status_of(voter, range);
    if (status != nullptr && status->leader != 0 && node_.peers.is_responsive(voter)) {
      const std::pair rank(status->config.ballot, log::Term(status->term));
      found = rank > latest || (rank == latest && status->leader == voter) ? status : found;
      latest = std::max(latest, rank);
    }
  }
  return found;
}

bool LogDirectory::has_all_leaders() const {
  return std::ranges::all_of(
      layout()->ranges, [&](const LogRange& range) { return leader_status_of(range) != nullptr; });
}

bool LogDirectory::is_copying(NodeId id) const {
  // Fast path: if a peer reports that its data matches its log position in all its ranges, it is
  // not resynchronizing any range from a leader. The search of all the ring's ranges below can then
  // be skipped.
  const NodeStatus* const peer = node_.peers.status(id);
  if (id != node_.self() && (peer == nullptr || !peer->log ||
                             std::ranges::all_of(peer->log->ranges, &RangeStatus::is_current))) {
    return false;
  }
  return is_on() && std::ranges::any_of(layout()->ranges, [&](const LogRange& range) {
           const RangeStatus* const status =
               range.range->find(id) == nullptr ? nullptr : status_of(id, range);
           return status != nullptr && !status->is_current && status->leader != 0;
         });
}

bool LogDirectory::is_only_behind(NodeId id) const {
  const NodeStatus* const status = node_.peers.status(id);
  return id == node_.self()
             ? is_only_behind_
             : status != nullptr && status->placement && status->placement->is_only_behind;
}

bool LogDirectory::is_site_copying(const LogRange& range) const {
  std::size_t racks = 0;
  std::size_t current = 0;
  for (const Owner& owner : range.members) {
    if (owner.datacenter == range.range->local_datacenter()) {
      const RangeStatus* const status = status_of(owner.id, range);
      ++racks;
      current += status != nullptr && status->is_current ? 1U : 0U;
    }
  }
  return racks > log::kConfirmWhileCopyingRacksMax && 2 * current <= racks;
}

bool LogDirectory::lags_behind_log(const Range& range) const {
  if (!is_on()) {
    return false;
  }
  const RangeStatus* const status = status_of(node_.self(), layout()->ranges[range.index]);
  // `ballot` is the id of the log that the replica has joined. If it is zero, the replica has not
  // joined the range's present log yet, and `is_current` only says that its data matched an earlier
  // log.
  return status == nullptr || !status->is_current || status->config.ballot.is_zero();
}

}  // namespace kvferry::convergence

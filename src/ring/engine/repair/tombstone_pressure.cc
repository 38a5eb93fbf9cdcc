#include "ring/engine/repair/tombstone_pressure.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

/// The approximate size in the store of a tombstone whose key has an ordinary length.
constexpr std::uint64_t kTombstoneBytes = 128;
/// An urgent purge begins when the store's free room is less than this many times the size of its
/// tombstones. The margin is needed because a purge takes seconds.
constexpr std::uint64_t kRoomPerTombstoneByte = 2;
/// A sweep reads all version records to find the tombstones. When tombstones are about to fill the
/// store, an extra sweep is worth that cost only if at least one in this many records is a
/// tombstone. If the store is already full, a smaller share of tombstones is enough.
constexpr std::uint64_t kRecordsPerTombstoneMax = 8;
constexpr std::uint64_t kRecordsPerTombstoneMaxIfFull = 64;
/// A regular sweep is worth its cost if at least one in this many records is a tombstone. That
/// share is smaller than for an urgent sweep, so that tombstones are purged before they cause
/// trouble.
constexpr std::uint64_t kRecordsPerTombstoneMaxIfRegular = 100;
/// An urgent sweep counts as useful if it purges at least one in this many of the tombstones.
constexpr std::uint64_t kTombstonesPerPurgedMax = 8;
constexpr std::uint64_t kManyTombstonesMin = 10'000;

/// Returns how many more bytes of version records fit into the store, or nothing if there is no
/// limit.
std::optional<std::uint64_t> room_for_records(const LocalState& state) {
  const ReplicaStoreStats& figures = state.figures();
  if (state.is_full()) {
    return 0;
  }
  if (state.opening().is_volatile) {
    return figures.table_room_bytes;
  }
  if (figures.limit_bytes == 0) {
    return std::nullopt;
  }
  return figures.limit_bytes - std::min(figures.limit_bytes, figures.bytes);
}

}  // namespace

std::uint64_t TombstonePressure::estimate_tombstones() const {
  const std::uint64_t records = node_.records.is_valid() ? node_.records.count() : 0;
  return records - std::min(records, node_.state.figures().items);
}

/// The number of tombstones is estimated as the version records minus the store's keys. That is too
/// low if the store counts keys that have no version record, or that have expired. Even a store
/// that seems to have no tombstones is therefore swept eventually.
base::Millis TombstonePressure::sweep_pause() const {
  const Settings& settings = node_.settings;
  const base::Millis interval = settings.options.sweep_interval;
  const std::uint64_t records = node_.records.count();
  const std::uint64_t tombstones = estimate_tombstones();
  if (tombstones >= std::max(kManyTombstonesMin, records / 2)) {
    return std::min(interval, settings.horizon_lag);
  }
  const bool is_worth_it = records <= settings.cheap_sweep_records_max ||
                           tombstones * kRecordsPerTombstoneMaxIfRegular >= records;
  return is_worth_it ? interval : std::max(interval, settings.sweep_pause_max);
}

bool TombstonePressure::is_crowded() const {
  const std::uint64_t tombstones = estimate_tombstones();
  const std::optional<std::uint64_t> room = room_for_records(node_.state);
  if (!room || *room >= tombstones * kTombstoneBytes * kRoomPerTombstoneByte) {
    return false;
  }
  const std::uint64_t share =
      node_.state.is_full() ? kRecordsPerTombstoneMaxIfFull : kRecordsPerTombstoneMax;
  return tombstones * share >= node_.records.count();
}

/// Whether tombstones are about to fill some member's store, and all members can take part in
/// purging them early. An early purge moves the horizon (the time below which tombstones may be
/// purged) close to the present. The horizon cannot advance while a member is down, or has not yet
/// reported which repair it has saved.
bool TombstonePressure::find_urgency() const {
  bool is_needed = needs_purge_;
  for (const NodeId id : node_.roster.others()) {
    const NodeStatus* const status = node_.peers.in_step(id);
    if (status == nullptr || !status->integrity) {
      return false;
    }
    is_needed = is_needed || status->integrity->needs_purge;
  }
  return is_needed;
}

void TombstonePressure::step(bool has_news) {
  const bool is_needed = node_.environment.now() >= rests_until_ && is_crowded();
  const bool has_changed = std::exchange(needs_purge_, is_needed) != is_needed;
  if (has_changed && is_needed) {
    awaited_horizon_ = node_.clock.next();
    node_.announce();
  }
  if (has_news || has_changed) {
    is_urgent_ = find_urgency();
  }
}

bool TombstonePressure::is_sweep_due() const {
  return needs_purge_ && node_.state.get().horizon >= awaited_horizon_;
}

void TombstonePressure::on_sweep_began() {
  purge_goal_ = 0;
  if (is_sweep_due()) {
    purge_goal_ = node_.counters.purged + 1 + (estimate_tombstones() / kTombstonesPerPurgedMax);
    awaited_horizon_ = node_.clock.next();
  }
}

/// Delays the next urgent sweep if this one has purged few tombstones. That can happen although the
/// store seems full of tombstones: for example, the version record of a key that this store has
/// evicted cannot be purged while another replica still has the value.
void TombstonePressure::on_sweep_ended() {
  if (purge_goal_ == 0) {
    return;
  }
  if (node_.counters.purged >= purge_goal_) {
    rest_ = {};
    return;
  }
  const Settings& settings = node_.settings;
  rest_ = std::min(std::max(2 * rest_, settings.status_interval), settings.options.sweep_interval);
  rests_until_ = node_.environment.now() + rest_;
}

}  // namespace kvferry::convergence

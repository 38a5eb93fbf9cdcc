#include "store/durable/upkeep.h"

#include <algorithm>
#include <chrono>
#include <mutex>
#include <utility>

namespace kvferry::durable {
namespace {

/// All jobs wait behind a write that waits for room, so it waits no longer than this.
constexpr base::Seconds kAdmissionWaitMax{2};
constexpr base::Seconds kFailedCompactionDelay{5};
/// The delay between two attempts to compact a damaged store doubles within these bounds.
constexpr base::Seconds kRepairDelayMin{60};
constexpr base::Seconds kRepairDelayMax = std::chrono::hours(24);
/// An item, its key in the expiry index and its version record each add about this much on disk.
constexpr std::uint64_t kEntryOverheadBytes = 48;

std::uint64_t live_bytes_of(const Counts& counts, bool has_records) {
  const std::uint64_t entries = counts.items * (has_records ? 2 : 1) + counts.expiring_items;
  return counts.item_bytes + entries * kEntryOverheadBytes;
}

bool awaits_purge(const State& state) {
  const auto has_dead_epoch = [](const DatabaseState& one) {
    return one.purged_epoch != one.epoch;
  };
  return has_dead_epoch(state.first) || std::ranges::any_of(state.others, has_dead_epoch) ||
         state.purged_record_epoch != state.record_epoch;
}

}  // namespace

Upkeep::Upkeep(Shared& shared, Storage& storage)
    : shared_(shared),
      storage_(storage),
      room_refusal_(std::make_shared<const std::string>(
          "the durable store has no room for this write on its volume; delete keys, or free or "
          "add disk space")),
      damage_refusal_(std::make_shared<const std::string>(
          "the durable store refuses writes because its data is damaged; " +
          shared.damage_remedy())) {
  measure();
  publish();
}

Admission Upkeep::admit(const WriteDemand& demand) {
  if (has_too_many_tables_ && demand.stores_value) {
    return Admission::Refused;
  }
  if (!account_.fits(demand)) {
    const base::SteadyTime now = std::chrono::steady_clock::now();
    follow_compaction(now);
    if (has_measured_rewrite_ || measured_commit_ != storage_.committed().commit_number) {
      measure();
    }
    if (!account_.fits(demand)) {
      plan_compaction(now, true);
      const base::SteadyTime end = wait_end_.value_or(now + kAdmissionWaitMax);
      wait_end_ = end;
      if (is_freeing_space() && now < end) {
        return Admission::Later;
      }
      if (demand.stores_value) {
        account_.note_refusal(demand);
      }
    }
    publish();
  }
  // Keep the deadline until the compaction has ended, so that later writes do not wait for it
  // again.
  if (!is_compacting_ && !has_measured_rewrite_) {
    wait_end_.reset();
  }
  return !demand.stores_value || account_.fits(demand) ? Admission::Granted : Admission::Refused;
}

bool Upkeep::is_freeing_space() const {
  return is_compacting_ || has_measured_rewrite_ || needs_new_engine_ ||
         account_.pending_bytes() != 0 || awaits_purge(storage_.committed());
}

bool Upkeep::tick(base::SteadyTime now, bool accepts_writes) {
  bool has_failed = false;
  measure();
  if (accepts_writes) {
    follow_compaction(now);
    plan_compaction(now, false);
    if (account_.room_bytes() < 0 && !is_freeing_space()) {
      account_.note_refusal({});
    }
    const std::uint64_t failures = storage_.engine()->background_failures();
    has_failed = std::exchange(engine_failures_, failures) != failures;
  }
  account_.tick();
  publish();
  return has_failed;
}

void Upkeep::on_new_engine() {
  account_.doubt_estimate();
  is_compacting_ = false;
  engine_failures_ = 0;
  needs_new_engine_ = false;
  measure();
}

void Upkeep::measure() {
  Engine* const engine = storage_.engine();
  has_measured_rewrite_ = engine != nullptr && engine->is_rewriting();
  DiskUsage usage = storage_.directory().usage();
  if (engine != nullptr) {
    has_measured_rewrite_ = has_measured_rewrite_ || engine->is_rewriting();
    usage.table_bytes = engine->table_bytes();
    unmerged_tables_ = engine->unmerged_tables();
    if (!has_measured_rewrite_ && usage.table_file_bytes > usage.table_bytes) {
      engine->remove_obsolete_files();
      has_measured_rewrite_ = true;
    }
  }
  account_.measure(
      usage, live_bytes_of(total_of(shared_.counts.counts()), storage_.committed().has_records));
  directory_bytes_ = usage.directory_bytes;
  measured_commit_ = storage_.committed().commit_number;
}

void Upkeep::follow_compaction(base::SteadyTime now) {
  if (!is_compacting_) {
    return;
  }
  // A compaction counts its failure before it ends, so the order of these two calls matters.
  const bool has_ended = !storage_.engine()->is_compacting();
  if (storage_.engine()->background_failures() != 0) {
    is_compacting_ = false;
    next_compaction_ = now + kFailedCompactionDelay;
    return;
  }
  if (!has_ended) {
    return;
  }
  is_compacting_ = false;
  wait_end_.reset();
  measure();
  account_.end_compaction();
  if (is_repairing_) {
    shared_.is_damaged = false;
    needs_new_engine_ = true;
    next_repair_.reset();
    shared_.log.write(base::LogLevel::Notice, "durable", "all data is readable again",
                      {{"path", shared_.options.path}});
  }
}

void Upkeep::plan_compaction(base::SteadyTime now, bool is_urgent) {
  // A compaction drops flushed keys only after the commit that purges them.
  if (is_compacting_ || needs_new_engine_ || now < next_compaction_ ||
      awaits_purge(storage_.committed()) || !account_.can_compact()) {
    return;
  }
  is_repairing_ = shared_.is_damaged;
  if (is_repairing_ ? !is_repair_due(now) : !account_.wants_compaction(is_urgent)) {
    return;
  }
  if (storage_.engine()->background_failures() != 0) {
    if (now >= next_new_engine_) {
      needs_new_engine_ = true;
      next_new_engine_ = now + kFailedCompactionDelay;
    }
    return;
  }
  if (is_repairing_) {
    has_tried_to_merge_ = unmerged_tables_ >= kUnmergedTablesMax / 2;
    repair_delay_ = std::min(2 * repair_delay_, kRepairDelayMax);
    next_repair_ = now + repair_delay_;
  }
  account_.begin_compaction();
  storage_.engine()->start_compaction();
  is_compacting_ = true;
}

/// Many unmerged tables make a repair due early, because even a failing attempt merges the new
/// tables, unless it meets the damaged one first.
bool Upkeep::is_repair_due(base::SteadyTime now) {
  if (!next_repair_) {
    repair_delay_ = kRepairDelayMin;
    next_repair_ = now + repair_delay_;
  }
  const bool has_many_tables = unmerged_tables_ >= kUnmergedTablesMax / 2;
  has_tried_to_merge_ = has_tried_to_merge_ && has_many_tables;
  return now >= *next_repair_ || (has_many_tables && !has_tried_to_merge_);
}

void Upkeep::publish() {
  const bool has_too_many = shared_.is_damaged && unmerged_tables_ >= kUnmergedTablesMax;
  if (!std::exchange(has_too_many_tables_, has_too_many) && has_too_many) {
    shared_.log.write(base::LogLevel::Error, "durable",
                      "serves only reads and deletions, because it cannot compact its damaged "
                      "data; " +
                          shared_.damage_remedy(),
                      {{"path", shared_.options.path}});
  }
  const bool is_full = account_.is_full();
  if (std::exchange(was_full_, is_full) != is_full) {
    shared_.log.write(
        is_full ? base::LogLevel::Error : base::LogLevel::Notice, "durable",
        is_full ? "refuses new data, because compaction needs the rest of its volume; delete keys "
                  "or backups, or enlarge the volume"
                : "has room for new data again",
        {{"path", shared_.options.path}, {"disk_bytes", std::to_string(directory_bytes_)}});
  }
  shared_.refuses_new_data = is_full || has_too_many;
  const std::lock_guard lock(shared_.mutex);
  shared_.figures.is_full = is_full;
  shared_.figures.disk_bytes = directory_bytes_;
  shared_.figures.room_bytes =
      static_cast<std::uint64_t>(std::max<std::int64_t>(account_.room_bytes(), 0));
}

}  // namespace kvferry::durable

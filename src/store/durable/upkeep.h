// Upkeep admits writes by the room that they need, and starts the compactions that free disk space
// or find out whether damage has gone.
//
// A damaged store runs without RocksDB's own compactions, because each failure of one stops all
// writes. Its new files pile up, and it refuses to store values when they are too many.
//
// The engine is the ordered map on disk.
//
// Threads: the executor's, which is the thread that runs the database's jobs.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "core/base/clock.h"
#include "store/durable/shared.h"
#include "store/durable/space_account.h"
#include "store/durable/storage.h"

namespace kvferry::durable {

/// Every read searches the filters of all files that no compaction has merged.
inline constexpr std::uint64_t kUnmergedTablesMax = 128;

enum class Admission : std::uint8_t {
  Granted,
  Later,  // A commit, a flush or a compaction is about to free space. The wait is bounded.
  Refused,
};

class Upkeep {
 public:
  /// Both arguments must outlive the object.
  Upkeep(Shared& shared, Storage& storage);

  /// A demand that stores no value is never refused. REQUIRES: The engine accepts writes.
  Admission admit(const WriteDemand& demand);
  /// Returns the error for a job that admit() has just refused.
  const std::shared_ptr<const std::string>& refusal() const noexcept {
    return has_too_many_tables_ ? damage_refusal_ : room_refusal_;
  }
  SpaceAccount& account() noexcept { return account_; }

  /// Call this once a second. Returns true if a flush or a compaction has failed since the last
  /// call. RocksDB reports the cause only to the next write.
  bool tick(base::SteadyTime now, bool accepts_writes);
  /// An engine that has had a failure compacts no more, and must be replaced.
  bool needs_new_engine() const noexcept { return needs_new_engine_; }
  /// Call this after the storage has replaced its engine.
  void on_new_engine();

 private:
  void measure();
  void follow_compaction(base::SteadyTime now);
  void plan_compaction(base::SteadyTime now, bool is_urgent);
  bool is_repair_due(base::SteadyTime now);
  bool is_freeing_space() const;
  void publish();

  Shared& shared_;
  Storage& storage_;
  const std::shared_ptr<const std::string> room_refusal_;
  const std::shared_ptr<const std::string> damage_refusal_;
  SpaceAccount account_;
  std::uint64_t directory_bytes_ = 0;
  std::uint64_t measured_commit_ = 0;
  bool has_measured_rewrite_ = false;  // The engine was rewriting files, so there may be more room.
  bool was_full_ = false;
  std::optional<base::SteadyTime> wait_end_;

  bool is_compacting_ = false;
  bool needs_new_engine_ = false;
  std::uint64_t engine_failures_ = 0;  // As of the last tick().
  base::SteadyTime next_compaction_{};
  base::SteadyTime next_new_engine_{};

  bool is_repairing_ = false;  // The compaction has begun after the damage was found.
  bool has_too_many_tables_ = false;
  std::uint64_t unmerged_tables_ = 0;
  bool has_tried_to_merge_ = false;  // Since the tables have become many.
  base::Seconds repair_delay_{};
  std::optional<base::SteadyTime> next_repair_;
};

}  // namespace kvferry::durable

// SpaceAccount decides how much a store may write to its volume, and when a compaction would free
// enough space to be worth its cost.
//
// RocksDB frees space only by rewriting files, so a store that filled its volume could never
// shrink. The files therefore stop at a limit that leaves room for the largest compaction, and some
// slack for the writes that remove data.
//
//   |------------ files ------------|-- room --|---- a compaction's output ----|-- slack --|
//
// Dead bytes, those of deleted, expired and replaced values, are an estimate: the size of the files
// less the size that they are expected to have after a compaction. Each compaction corrects it.
//
// Threads: one.
#pragma once

#include <cstdint>

namespace kvferry::durable {

struct DiskUsage {
  std::uint64_t free_bytes = 0;       // Of the volume.
  std::uint64_t directory_bytes = 0;  // All files of the database.
  std::uint64_t log_bytes = 0;
  std::uint64_t table_bytes = 0;       // Without the output of a running compaction.
  std::uint64_t table_file_bytes = 0;  // With that output, and with obsolete tables.
  std::uint64_t largest_file_bytes = 0;
  std::uint64_t linked_bytes = 0;  // Files that a backup shares, whose removal frees nothing.
};

/// What the changes of one job mean for the disk.
struct WriteDemand {
  std::uint64_t bytes = 0;
  std::uint64_t removed_record_bytes = 0;
  bool stores_value = false;  // It writes an item, and does not only remove items.
  bool adds_data = false;     // The items are more or larger afterwards.
};

class SpaceAccount {
 public:
  /// `live_bytes` is the uncompressed size of the committed data.
  void measure(const DiskUsage& usage, std::uint64_t live_bytes);
  /// Starts the next interval of the write rate. Call this once a second.
  void tick() noexcept;

  /// Returns whether the write may go ahead now. It reserves nothing; note_written() does that.
  bool fits(const WriteDemand& demand) const noexcept;
  /// Makes the account full, unless `demand` was merely too large.
  void note_refusal(const WriteDemand& demand) noexcept;
  /// While this is true, no demand that adds data fits.
  bool is_full() const noexcept { return awaited_room_bytes_ != 0; }
  /// The result is negative beyond the limit.
  std::int64_t room_bytes() const noexcept;

  // Written bytes are pending until the commit that holds them has ended.

  void note_written(const WriteDemand& demand) noexcept;
  void begin_commit() noexcept;
  void end_commit() noexcept;
  /// Drops the bytes of both groups, after a commit has failed.
  void drop_pending() noexcept { group_bytes_ = committing_bytes_ = 0; }
  std::uint64_t pending_bytes() const noexcept { return group_bytes_ + committing_bytes_; }

  /// `is_urgent` means that a write waits for room.
  bool wants_compaction(bool is_urgent) const noexcept;
  /// Returns whether the volume has room for the expected output.
  bool can_compact() const noexcept;
  void begin_compaction() noexcept { churn_bytes_ = pending_bytes(); }
  /// Call this after a compaction of all files has succeeded, and after measure().
  void end_compaction() noexcept;
  /// Forgets what compactions have taught, because one may have been cut short.
  void doubt_estimate() noexcept;

 private:
  std::uint64_t free_bytes_ = 0;
  std::uint64_t stored_bytes_ = 0;  // Tables and logs.
  std::uint64_t limit_bytes_ = 0;
  std::uint64_t slack_bytes_ = 0;
  std::uint64_t compaction_bytes_ = 0;    // The most input that stays on disk beside its output.
  std::uint64_t linked_cost_bytes_ = 0;   // The limit falls by this if linked files are rewritten.
  std::uint64_t awaited_room_bytes_ = 0;  // A full account stays full until it has this much room.
  std::uint64_t group_bytes_ = 0;
  std::uint64_t committing_bytes_ = 0;

  std::uint64_t live_bytes_ = 0;
  std::uint64_t expected_bytes_ = 0;  // At most `stored_bytes_`.
  std::uint64_t churn_bytes_ = 0;     // Written or removed since the last compaction began.
  std::uint64_t this_second_bytes_ = 0;
  std::uint64_t last_second_bytes_ = 0;
};

}  // namespace kvferry::durable

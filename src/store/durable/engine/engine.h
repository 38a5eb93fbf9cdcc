// Engine: an ordered map of bytes on disk, with atomic batches and snapshots.
//
//   write() --> journal and active buffer --full--> frozen buffer --flush--> RocksDB's tables
//
// Errors:  after a write or a flush has failed, all later writes fail, and reads go on.
// Threads: any number may use an engine, but only one its two functions for compactions. Its own
//          threads inherit the signal mask of the thread that opens it.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <thread>

#include "core/base/result.h"
#include "store/durable/engine/batch.h"
#include "store/durable/engine/journal.h"
#include "store/durable/engine/snapshot.h"
#include "store/durable/engine/tables.h"

namespace kvferry::durable {

/// The engine keeps the sequence number of the last batch in the tables under this key, in decimal.
inline constexpr std::string_view kFlushedSequenceKey = "t";

class Engine final : public LayeredSource {
 public:
  using Mode = Tables::Mode;
  using Options = Tables::Options;
  static constexpr std::size_t kWriteBuffers = 2;

  /// Adds changes to the table of a buffer, which override those of the buffer. `layers` has that
  /// buffer as its active one, and `entries` are its entries in key order. It runs on the engine's
  /// thread, and its error fails the flush.
  using TableCompleter = std::function<base::Result<void>(
      const Layers& layers, std::span<const Entry* const> entries, Batch& more)>;

  static base::Result<std::unique_ptr<Engine>> open(const Options& options,
                                                    TableCompleter complete_table = {});
  ~Engine() override;
  Engine(const Engine&) = delete;
  Engine& operator=(const Engine&) = delete;

  /// Returns the data of all writes that have succeeded. It never waits for the disk.
  std::shared_ptr<const Snapshot> snapshot() const override;
  base::Result<bool> get(std::string_view key, std::string& value, Reach reach) const override {
    return snapshot()->get(key, value, reach);
  }
  base::Result<void> scan(const KeyRange& range, const PairVisitor& visit) const override {
    return snapshot()->scan(range, visit);
  }

  /// The batch, which must not be empty, becomes visible after its fsync. A batch that fails stays
  /// invisible to this engine, but the journal may hold it for the next one.
  base::Result<void> write(const Batch& batch, bool calls_fsync);
  /// Calls fsync for all earlier writes.
  base::Result<void> sync();
  /// Moves the write buffers to table files, so that the next open() has no journal to replay.
  base::Result<void> flush();
  /// Deletes the compacted files that lie wholly within a range that has been removed. Older
  /// snapshots lose them too, which their users can detect by a change of drop_count().
  base::Result<void> drop_files(const KeyRange& range);
  std::uint64_t drop_count() const noexcept { return drop_count_; }
  /// Creates `path` as a consistent copy of the database, without a journal.
  base::Result<void> checkpoint(const std::string& path);

  /// Starts to rewrite all files without their dead data. It has succeeded if it ends without
  /// background_failures(). REQUIRES: is_compacting() is false.
  void start_compaction();
  bool is_compacting() const;
  /// Whether a flush or any compaction, also one that RocksDB has started, is under way. Its input
  /// and its output are then both on disk.
  bool is_rewriting() const;
  void remove_obsolete_files() { tables_->remove_obsolete_files(); }
  /// Counts the flushes and compactions that have failed since open().
  std::uint64_t background_failures() const {
    return failed_flushes_ + tables_->background_failures();
  }
  std::uint64_t table_bytes() const { return tables_->bytes(); }
  std::uint64_t unmerged_tables() const { return tables_->unmerged_count(); }

 private:
  Engine(const Options& options, std::unique_ptr<Tables> tables, TableCompleter complete_table);

  base::Result<void> recover(const Options& options);
  base::Result<void> status() const;
  base::Result<void> remember(base::Result<void> result);
  template <typename Edit>
  void publish(const Edit& edit);
  base::Result<void> prepare_write();
  base::Result<void> freeze();
  base::Result<void> await_flush(std::uint64_t sequence);
  base::Result<void> flush_frozen(std::uint64_t sequence);
  void run_flushes();

  const std::size_t buffer_bytes_;
  const std::unique_ptr<Tables> tables_;
  const TableCompleter complete_table_;
  std::atomic<std::uint64_t> failed_flushes_{0};
  std::atomic<std::uint64_t> drop_count_{0};

  std::mutex write_mutex_;
  Journal journal_;
  std::shared_ptr<WriteBuffer> active_ = std::make_shared<WriteBuffer>();
  std::uint64_t sequence_ = 0;

  mutable std::mutex mutex_;  // No thread uses the disk while it holds this.
  std::condition_variable flush_changes_;
  std::shared_ptr<const Snapshot> snapshot_;
  std::uint64_t frozen_sequence_ = 0;  // A change needs both mutexes.
  std::uint64_t flushed_sequence_ = 0;
  std::optional<base::Error> error_;
  bool should_stop_ = false;

  std::thread flusher_;
  std::future<void> compaction_;
};

}  // namespace kvferry::durable

// Tables: an open RocksDB database, which receives its data as whole sorted files.
//
// Threads: any number, but only one at a time may call add(). RocksDB's own threads inherit the
//          signal mask of the thread that opens it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "core/base/result.h"
#include "store/durable/engine/batch.h"
#include "store/durable/engine/source.h"

namespace kvferry::durable {

/// RocksDB keeps at most this many files open.
inline constexpr std::size_t kOpenFilesMax = 200;

/// Returns whether an engine's error means that stored bytes are wrong or unreadable.
bool is_damage(std::string_view error_text) noexcept;

class Tables {
 public:
  /// All modes but Strict replay a log up to its first incomplete or damaged record. The modes that
  /// write then discard the rest.
  enum class Mode : std::uint8_t {
    Create,
    ReadWrite,
    ReadOnly,
    Strict,  // It only reads, and fails at such a record.
  };
  struct Options {
    std::string path{};
    Mode mode = Mode::ReadWrite;
    std::size_t write_buffer_bytes = 0;  // Of each buffer.
    std::size_t block_cache_bytes = 0;
    std::size_t open_files_max = kOpenFilesMax;
    bool compacts_by_itself = true;

    bool writes() const noexcept { return mode == Mode::Create || mode == Mode::ReadWrite; }
  };
  using ChangeVisitor = std::function<void(const Change& change)>;
  /// Passes removed ranges, and then at least one key outside them, in key order and once each.
  using SortedChanges = std::function<void(const ChangeVisitor& visit)>;

  /// Fails if this build or this machine lacks RocksDB.
  static base::Result<void> load_library();
  static base::Result<std::unique_ptr<Tables>> open(const Options& options);
  virtual ~Tables() = default;
  Tables(const Tables&) = delete;
  Tables& operator=(const Tables&) = delete;

  /// Returns the present data, which only drop_files() changes. It must not outlive the tables.
  virtual std::shared_ptr<const Source> view() const = 0;
  /// Brings the changes to the disk atomically. It may call `changes` twice.
  virtual base::Result<void> add(const SortedChanges& changes) = 0;
  /// Waits while compactions lag far behind, and fails if a failed one has stopped all writes.
  virtual base::Result<void> check_writable() = 0;
  /// Deletes the compacted files that lie wholly within the range.
  virtual base::Result<void> drop_files(const KeyRange& range) = 0;
  virtual base::Result<void> checkpoint(const std::string& path) = 0;
  /// Rewrites all files without their dead data.
  virtual void compact() = 0;
  /// RocksDB keeps the input of a compaction that a read or add() was using when it ended, until
  /// the end of the next one. This deletes such files.
  virtual void remove_obsolete_files() = 0;
  /// Ends compact() and all other background work for good.
  virtual void cancel_compactions() = 0;

  std::uint64_t background_failures() const { return property("rocksdb.background-errors"); }
  bool is_compacting() const { return property("rocksdb.num-running-compactions") != 0; }
  std::uint64_t bytes() const { return property("rocksdb.live-sst-files-size"); }
  std::uint64_t unmerged_count() const { return property("rocksdb.num-files-at-level0"); }

 protected:
  Tables() = default;
  virtual std::uint64_t property(const char* name) const = 0;
};

}  // namespace kvferry::durable

// Engine: an open RocksDB database, as an ordered map of bytes with atomic batches.
//
// Threads: any number may use an engine, but only one its two functions for compactions. RocksDB's
//          own threads inherit the signal mask of the thread that opens it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"

struct rocksdb_t;
struct rocksdb_readoptions_t;
struct rocksdb_writebatch_t;

namespace kvferry::durable {

struct RocksApi;

/// RocksDB keeps at most this many files open.
inline constexpr std::size_t kOpenFilesMax = 200;

/// The keys from `begin` up to, but not including, `end`.
struct KeyRange {
  std::string begin{};
  std::string end{};

  bool contains(std::string_view key) const noexcept { return key >= begin && key < end; }
};

/// Returns false to stop. The views are valid only during the call.
using PairVisitor = std::function<bool(std::string_view key, std::string_view value)>;

/// Returns whether an engine's error means that stored bytes are wrong or unreadable.
bool is_damage(std::string_view error_text) noexcept;

/// Collects changes for one atomic write. It copies keys and values, and has no lock.
class Batch {
 public:
  explicit Batch(const RocksApi& api);
  ~Batch();
  Batch(const Batch&) = delete;
  Batch& operator=(const Batch&) = delete;

  void put(std::string_view key, std::string_view value);
  void remove(std::string_view key);
  void remove(const KeyRange& range);
  std::size_t size_bytes() const;

 private:
  friend class Engine;

  const RocksApi& api_;
  rocksdb_writebatch_t* handle_;
};

class Engine {
 public:
  /// All modes but Strict replay the log up to its first incomplete or damaged record. The modes
  /// that write then discard the rest.
  enum class Mode : std::uint8_t {
    Create,
    ReadWrite,
    ReadOnly,
    Strict,  // It only reads, and fails at such a record.
  };
  struct Options {
    std::string path{};
    Mode mode = Mode::ReadWrite;
    std::size_t write_buffer_bytes = 0;  // Of each of kWriteBuffers.
    std::size_t block_cache_bytes = 0;
    std::size_t open_files_max = kOpenFilesMax;
    bool compacts_by_itself = true;
  };
  static constexpr std::size_t kWriteBuffers = 2;

  static base::Result<std::unique_ptr<Engine>> open(const Options& options);
  ~Engine();
  Engine(const Engine&) = delete;
  Engine& operator=(const Engine&) = delete;

  /// A read that may reach only the write buffers and the block cache fails if it needs more.
  enum class Reach : std::uint8_t { Disk, Memory };
  /// Returns whether `key` exists, and then replaces `value`.
  base::Result<bool> get(std::string_view key, std::string& value, Reach reach = Reach::Disk) const;
  /// Calls `visit` for the pairs of `range` in key order, within this call.
  base::Result<void> scan(const KeyRange& range, const PairVisitor& visit) const;

  std::unique_ptr<Batch> make_batch() const { return std::make_unique<Batch>(api_); }
  /// A batch that fails stays invisible to this engine, but the log may hold it for the next one.
  base::Result<void> write(const Batch& batch, bool calls_fsync);
  /// Calls fsync for all earlier writes.
  base::Result<void> sync();
  /// Moves the write buffers to table files, so that the next open() has no log to replay.
  base::Result<void> flush();
  /// Deletes the compacted files that lie wholly within a range that has been removed.
  base::Result<void> drop_files(const KeyRange& range);
  /// Creates `path` as a consistent copy of the database.
  base::Result<void> checkpoint(const std::string& path);

  /// Starts to rewrite all files without their dead data. It has succeeded if it ends without
  /// background_failures(). REQUIRES: is_compacting() is false.
  void start_compaction();
  bool is_compacting() const;
  /// Counts the flushes and compactions that have failed since open().
  std::uint64_t background_failures() const { return property("rocksdb.background-errors"); }
  std::uint64_t table_bytes() const { return property("rocksdb.live-sst-files-size"); }
  std::uint64_t unmerged_tables() const { return property("rocksdb.num-files-at-level0"); }

 private:
  Engine(const RocksApi& api, rocksdb_t* handle);

  std::uint64_t property(const char* name) const;

  const RocksApi& api_;
  rocksdb_t* handle_;
  rocksdb_readoptions_t* read_options_;
  rocksdb_readoptions_t* memory_read_options_;
  std::future<void> compaction_;
};

}  // namespace kvferry::durable

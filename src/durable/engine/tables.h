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
#include <utility>

#include "base/result.h"
#include "durable/engine/batch.h"
#include "durable/engine/source.h"

struct rocksdb_t;
struct rocksdb_options_t;

namespace kvferry::durable {

struct RocksApi;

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

  static base::Result<std::unique_ptr<Tables>> open(const Options& options);
  ~Tables();
  Tables(const Tables&) = delete;
  Tables& operator=(const Tables&) = delete;

  /// Returns the present data, which only drop_files() changes. It must not outlive the tables.
  std::shared_ptr<const Source> view() const;
  /// Brings the changes to the disk atomically. It may call `changes` twice.
  base::Result<void> add(const SortedChanges& changes);
  /// Waits while compactions lag far behind, and fails if a failed one has stopped all writes.
  base::Result<void> check_writable();
  /// Deletes the compacted files that lie wholly within the range.
  base::Result<void> drop_files(const KeyRange& range);
  base::Result<void> checkpoint(const std::string& path);
  /// Rewrites all files without their dead data.
  void compact();
  /// Ends compact() and all other background work for good.
  void cancel_compactions();

  std::uint64_t background_failures() const { return property("rocksdb.background-errors"); }
  std::uint64_t bytes() const { return property("rocksdb.live-sst-files-size"); }
  std::uint64_t unmerged_count() const { return property("rocksdb.num-files-at-level0"); }

 private:
  Tables(const RocksApi& api, rocksdb_t* handle, rocksdb_options_t* file_options, std::string path)
      : api_(api), handle_(handle), file_options_(file_options), new_file_path_(std::move(path)) {}

  base::Result<void> write_new_file(const SortedChanges& changes) const;
  base::Result<void> ingest_new_file();
  base::Result<void> write_through_log(const SortedChanges& changes);
  std::uint64_t property(const char* name) const;

  const RocksApi& api_;
  rocksdb_t* handle_;
  rocksdb_options_t* file_options_;
  const std::string new_file_path_;
};

}  // namespace kvferry::durable

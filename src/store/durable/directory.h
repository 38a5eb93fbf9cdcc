// Directory: the locked directory of a durable store.
//
//   KVFERRY       names the layout version; it is KVFERRY.new until the database has been created
//   LAST_COMMIT   the number of a commit that was on disk, which reveals a log that lost its end
//   data/         RocksDB's files and the journal
//   backups/      copies, each of which is such a directory itself
//   damaged/      the same, for the earlier data of a ring node that is refilling itself
//
// Threads: one at a time, except that another thread may call check_present() and note_commit().
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "core/base/result.h"
#include "core/net/socket.h"
#include "store/durable/space_account.h"

namespace kvferry::durable {

class Engine;

class Directory {
 public:
  /// Creates `path` if it is missing, and locks it until the object is destroyed. Errors do not
  /// repeat the path.
  static base::Result<std::unique_ptr<Directory>> open(const std::string& path);
  /// Fails if open() would refuse what is at `path`. It changes and locks nothing.
  static base::Result<void> check(const std::string& path);

  /// Returns true until finish_creation() has succeeded once for this directory.
  bool is_new() const noexcept { return is_new_; }
  /// Marks the directory as holding a complete database. Call it once RocksDB has created its
  /// files.
  base::Result<void> finish_creation();
  /// Makes the marker name kLayoutVersion. Call it before the first write.
  base::Result<void> mark() const;
  std::string data_path() const { return data_path_of(path_); }
  static std::string data_path_of(const std::string& path);

  /// A power failure can leave zeros in place of the last sectors of RocksDB's manifest. If it ends
  /// in such, this cuts them off and returns what `open_database` returns. The zeros are restored
  /// if that is false.
  bool retry_with_trimmed_manifest(const std::function<bool()>& open_database) const;

  /// Fails if a commit after `commit_number` is known to have been on disk.
  base::Result<void> check_last_commit(std::uint64_t commit_number) const;
  /// Fails if the directory has been deleted, which writes to its open files do not reveal.
  base::Result<void> check_present() const;
  /// Records that the commit is on disk. The record itself is not synchronised, and may lag.
  void note_commit(std::uint64_t commit_number) const noexcept;

  /// Returns whether a file of `bytes` can be written and synchronised now.
  bool has_room(std::size_t bytes) const;
  /// Leaves DiskUsage::table_bytes to the caller.
  DiskUsage usage() const;
  /// Returns the path of the new copy, which is named after `now_ms`.
  base::Result<std::string> back_up(Engine& engine, std::int64_t now_ms) const;
  /// Moves the data below `damaged/`, and returns its new path. No engine may be open, and the next
  /// open() finds a new directory.
  base::Result<std::string> set_aside(std::int64_t now_ms) const;
  /// Takes a result of set_aside(), or an empty path.
  static void remove_set_aside(const std::string& aside);

 private:
  Directory(std::string path, net::Fd lock) : path_(std::move(path)), lock_(std::move(lock)) {}

  std::string path_;
  net::Fd lock_;  // The directory itself.
  net::Fd last_commit_;
  bool is_new_ = false;
};

}  // namespace kvferry::durable

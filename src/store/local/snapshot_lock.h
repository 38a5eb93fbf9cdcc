// SnapshotLock: reserves the path of a snapshot for one process, by a lock on PATH.lock.
//
// Without it a second process would start empty while the first still writes, and each would
// replace the other's snapshot. The system releases the lock of a process that is killed.
//
// A snapshot is the file in which the embedded store keeps its items across a restart.
//
// Threads: Only the server's control thread uses it.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "core/base/result.h"

namespace kvferry::local {

class SnapshotLock {
 public:
  /// Locks the snapshot `path` without waiting. Returns null if another process holds the lock.
  /// Errors: System, if the lock file cannot be made.
  static base::Result<std::unique_ptr<SnapshotLock>> try_take(const std::string& path);
  /// Takes over `descriptor`, which holds another process's lock on the snapshot `path`.
  static std::unique_ptr<SnapshotLock> adopt(const std::string& path, int descriptor);
  /// Removes the lock file.
  ~SnapshotLock();
  SnapshotLock(const SnapshotLock&) = delete;
  SnapshotLock& operator=(const SnapshotLock&) = delete;

  int descriptor() const { return descriptor_; }
  /// Keeps the destructor from removing the file, because another process has adopted the lock.
  void leave_file() { file_.clear(); }

 private:
  SnapshotLock(std::string file, int descriptor)
      : file_(std::move(file)), descriptor_(descriptor) {}

  std::string file_;
  int descriptor_;
};

}  // namespace kvferry::local

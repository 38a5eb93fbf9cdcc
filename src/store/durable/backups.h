// Backups makes copies of a database, and verifies each on a thread of its own.
//
// A copy consists mostly of hard links, so making one reads no data and would not reveal damage.
//
// Threads: the executor's, which is the thread that runs the database's jobs.
#pragma once

#include <atomic>
#include <future>
#include <string>
#include <vector>

#include "core/base/result.h"
#include "store/durable/shared.h"
#include "store/durable/storage.h"

namespace kvferry::durable {

class Backups {
 public:
  /// `shared` must outlive the object.
  explicit Backups(Shared& shared) : shared_(shared) {}
  /// The backups that are still being verified fail.
  ~Backups();
  Backups(const Backups&) = delete;
  Backups& operator=(const Backups&) = delete;

  /// Gives `outcome` the path of a verified copy, or an error. A copy that fails is deleted.
  /// REQUIRES: No commit is under way, so that the copy cannot hold a batch that is about to fail.
  /// REQUIRES: `storage` has an engine. It is used only during the call.
  void start(const Storage& storage, BackupPromise outcome);

 private:
  base::Result<void> read_all(const std::string& path) const;
  base::Result<std::string> verify(const std::string& path) const;

  Shared& shared_;
  std::atomic<bool> should_stop_{false};
  std::vector<std::future<void>> verifications_;
};

}  // namespace kvferry::durable

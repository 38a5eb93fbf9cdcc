// SnapshotReader: runs jobs that only read on the last commit, whatever the executor is doing.
//
// Threads: one.
#pragma once

#include <memory>

#include "store/durable/engine/snapshot.h"
#include "store/durable/overlay.h"
#include "store/durable/reads/read_job.h"
#include "store/durable/shared.h"
#include "store/durable/workspace.h"

namespace kvferry::durable {

class SnapshotReader {
 public:
  /// `shared` must outlive the reader.
  explicit SnapshotReader(Shared& shared);

  /// It declines a job that writes, meets an error or finds an expired item, and all jobs while the
  /// engine is not to be had. Only Reach::Memory gives ReadResult::NeedsDisk.
  ReadResult run(Job& job, Reach reach);

 private:
  Fault run_on(const std::shared_ptr<const Snapshot>& snapshot, Job& job, Reach reach);

  Shared& shared_;
  Overlay overlay_{0};
  Workspace workspace_;
  CountedCommands counted_;
  std::weak_ptr<const Snapshot> last_snapshot_;  // The workspace has its state.
};

}  // namespace kvferry::durable

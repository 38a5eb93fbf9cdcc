// The snapshot files of the embedded store, which are read at start-up and written at shutdown.
//
//   PATH         The snapshot that the next start reads.
//   PATH.new     A snapshot that is being written. It replaces PATH once it is complete and synced.
//   PATH.read    A snapshot that was loaded. It lacks later changes, so no start reads it again
//                unless the operator renames it to PATH.
//   PATH.unread  An unreadable snapshot, if the store is configured to start empty in that case.
//
// The last two are deleted only if the disk has no room for a new snapshot beside them.
//
// Errors:  A format error names the file, the offset, what was found and what is allowed.
// Threads: The control thread, before the workers start and after they have ended. Reading and
//          writing block it until they finish or `ask` stops them.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "core/base/clock.h"
#include "core/base/result.h"
#include "store/cache/snapshot_loader.h"
#include "store/cache/store.h"

namespace kvferry::local {

/// Whether reading or writing must stop, and why. It is polled about once a megabyte, and never in
/// the middle of writing an item.
enum class SnapshotStop : std::uint8_t { GoOn, TimeIsOver, IsUnwanted };
using AskSnapshotStop = std::function<SnapshotStop()>;

struct SnapshotRead {
  store::SnapshotCounts counts;
  base::Instant written_at{};
  std::uint64_t bytes = 0;
  bool is_whole = true;  // False after a timeout; the items read so far are kept.
};

/// Loads the file into `store` without changing the file. Returns no value if there is no file.
/// After an error some items may be in the store.
base::Result<std::optional<SnapshotRead>> read_snapshot(const std::string& path,
                                                        store::Store& store, base::Instant now,
                                                        const AskSnapshotStop& ask);

/// Renames the file to PATH.read or PATH.unread. Call this once the start is certain, and before a
/// client can change the store. It does nothing unless `path` is a plain file.
base::Result<void> retire_snapshot(const std::string& path, bool was_read);

/// Returns true if PATH exists.
bool has_snapshot(const std::string& path);
/// Returns true if PATH.new exists.
bool is_snapshot_being_written(const std::string& path);

struct SnapshotWritten {
  std::uint64_t items = 0;
  std::uint64_t bytes = 0;
};

/// Writes all live items of `store`. After an error there is no PATH.new, and PATH is unchanged.
base::Result<SnapshotWritten> write_snapshot(const std::string& path, store::Store& store,
                                             base::Instant now, const AskSnapshotStop& ask);

/// Checks that a snapshot can be created at `path`. The caller must hold the SnapshotLock, because
/// this removes PATH.new.
base::Result<void> check_snapshot_place(const std::string& path);

}  // namespace kvferry::local

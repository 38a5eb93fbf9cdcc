// Storage: a locked directory together with its engine, from their opening to their orderly close.
// The engine is the ordered map on disk.
//
// Threads: the executor's, which runs jobs. It lends the engine to the thread that writes commits.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "core/base/result.h"
#include "store/durable/committer.h"
#include "store/durable/directory.h"
#include "store/durable/engine/engine.h"
#include "store/durable/layout.h"
#include "store/durable/overlay.h"
#include "store/durable/settlement.h"
#include "store/durable/shared.h"

namespace kvferry::durable {

/// DatabaseOptions::memory_bytes is divided into this many shares. Each write buffer gets one.
inline constexpr std::size_t kMemoryShares = 8;
inline constexpr std::size_t kOverlayShares = 4;

/// Marks the database as damaged, and logs that once. Any thread may call it.
void note_damage(Shared& shared, std::string_view error_text);

class Storage {
 public:
  /// `shared` must outlive the storage.
  static base::Result<std::unique_ptr<Storage>> open(Shared& shared);
  ~Storage() { shared_.gate.close(); }

  /// Returns why the database could be opened only for reading, as on a full disk.
  const std::optional<base::Error>& start_error() const noexcept { return start_error_; }
  const Directory& directory() const noexcept { return *directory_; }
  /// Returns null after a reopen() that could not even read the database.
  /// The pointer is valid until a function below replaces the engine.
  Engine* engine() const noexcept { return engine_.get(); }
  /// Returns the state of the last commit that succeeded.
  const State& committed() const noexcept { return committed_; }
  void set_committed(const State& state) { committed_ = state; }
  /// Makes the counts of committed() exact. REQUIRES: No write follows before the next reopen().
  base::Result<void> settle_counts();

  /// Returns a commit of the changes in `overlay`, if that is set, and of `state`, whose commit
  /// number it advances.
  Commit prepare(Overlay* overlay, State& state) const;
  /// Commits on the calling thread, with fsync. It may replace the engine.
  base::Result<void> commit_now(Overlay* overlay, State state);
  /// If `commit` has failed only because a compaction has met damaged data, this replaces the
  /// engine and writes the commit again. Returns whether the engine was replaced.
  bool repeat_after_damage(Commit& commit);
  /// Returns whether the disk has room for what reopen() writes.
  bool has_room() const;
  /// Replaces an engine that has had a failure. If that fails, the engine only reads.
  base::Result<void> reopen();
  /// Records an orderly close, and leaves no log to replay.
  base::Result<void> finish();

 private:
  Storage(Shared& shared, std::unique_ptr<Directory> directory)
      : shared_(shared), directory_(std::move(directory)) {}

  base::Result<void> open_engine(Engine::Mode mode);
  base::Result<void> start();
  base::Result<void> inspect();
  base::Result<State> read_state() const;

  Shared& shared_;
  std::unique_ptr<Directory> directory_;
  std::unique_ptr<Engine> engine_;
  State committed_;
  std::optional<base::Error> start_error_;
};

}  // namespace kvferry::durable

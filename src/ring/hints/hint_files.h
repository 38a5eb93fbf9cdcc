// HintFiles: keeps the files in `hint_dir` equal to the queues in memory.
// A hint names the key and version of a write that a peer has not confirmed.
//
// The queues are the authority. A hint that could not be written stays queued, and the next sync()
// tries again. A hint that is delivered before a sync() never reaches the disk.
//
// Errors:  they are counted in the queues' HintCounters and logged at a limited rate.
// Threads: one at a time, and never a worker. It holds the mutex of the queues only to copy one
//          block, and never during I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "core/base/clock.h"
#include "core/base/log.h"
#include "ring/hints/hint_directory.h"
#include "ring/hints/memory_hints.h"

namespace kvferry::convergence {

/// A peer's next file begins when the current one would exceed this size.
inline constexpr std::size_t kHintFileBytesMax = std::size_t{4} << 20;
/// The shortest time between two warnings about a failing disk.
inline constexpr base::Seconds kHintWarningInterval{60};
inline constexpr std::string_view kHintLogModule = "hints";

class HintFiles {
 public:
  /// `queues`, `queues_mutex` and `log` must outlive this object.
  HintFiles(std::unique_ptr<HintDirectory> directory, MemoryHints& queues, std::mutex& queues_mutex,
            base::Log& log) noexcept;

  /// Adds the hints of the existing files to the queues. It must run before other threads use them.
  void load(base::SteadyTime now);
  /// Removes the files whose hints are all gone, and then writes and syncs the new hints.
  void sync(base::SteadyTime now);

 private:
  struct File {
    std::string name{};
    std::uint64_t bytes = 0;
    std::uint64_t end = 0;    // The queue position after its last hint.
    bool is_growing = false;  // Files that were loaded, or had an error, are never appended to.
    bool is_unsynced = false;
  };
  using Files = std::deque<File>;

  /// The files of one kind of fault that load() has found. They share one log line.
  struct Faults {
    std::size_t count = 0;
    std::string first{};

    void add(std::string detail);
  };

  void load_file(const std::string& name, Faults& damaged, Faults& later, Faults& unreadable);
  void report(const Faults& faults, std::string_view message);
  void remove_obsolete(const std::map<std::string, MemoryHints::Extent>& extents);
  void write_new_hints(const std::string& peer, std::uint64_t end);
  bool append(const std::string& peer, Files& files, std::uint64_t end);
  void sync_written();
  /// Counts and logs a failure. Returns whether `result` is a success.
  bool check(const base::Result<void>& result);

  std::unique_ptr<HintDirectory> directory_;
  MemoryHints& queues_;
  std::mutex& queues_mutex_;
  base::Log& log_;

  std::map<std::string, Files> files_;  // By peer, oldest first.
  std::uint64_t next_number_ = 1;
  std::string entries_;  // The block that is being written.
  bool has_new_names_ = false;

  base::SteadyTime now_;  // Of the current load() or sync().
  base::SteadyTime next_warning_;
  bool has_failed_ = false;  // In the current sync().
  bool has_warned_ = false;  // The log has a warning that no notice of recovery has followed.
};

}  // namespace kvferry::convergence

// Log: the flash tier's files, and the thread that moves values into them and compacts them.
//
// Give the log to each store in store::StoreConfig::flash, and make one Reader for each worker.
//
//   start:    open() -> make the stores -> load the snapshot -> resume()
//   stop:     pause() -> save the snapshot -> sync() -> destroy readers, stores and the log
//   upgrade:  old process:  pause() -> send the snapshot -> retire(), or resume() after a failure
//             new process:  open() with waits_for_lock -> load the snapshot -> commit -> resume()
//
// The snapshot is the file in which a store saves its items. An owner is a store that uses the log.
//
// Lifetime: The log outlives its stores and its readers.
// Errors:   After open(), disk errors go to LogOptions::on_notice, once for each outage. Values
//           then stay in memory, and the log tries again until a write succeeds.
// Threads:  Any. open(), pause(), sync(), retire() and begin_adoption() wait for the disk, so
//           workers must not call them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "core/base/result.h"
#include "store/flash/entry.h"
#include "store/flash/options.h"

namespace kvferry::flash {

class Owner;
struct LogParts;

class Log {
 public:
  /// Locks and preallocates the files. A file with other contents is an error, unless the options
  /// allow overwriting it. The new log is paused once.
  static base::Result<std::unique_ptr<Log>> open(const LogOptions& options);
  explicit Log(std::unique_ptr<LogParts> parts);
  Log(const Log&) = delete;
  Log& operator=(const Log&) = delete;
  ~Log();

  /// Stops all writing, and returns when no write is in progress. Reads go on. Pauses nest.
  void pause();
  void resume();
  /// Stops all writing for good, and releases the files' locks. Reads go on.
  void retire();
  /// Makes the written values survive a power failure. An error goes to LogOptions::on_notice.
  void sync();

  Tuning tuning() const;
  void set_tuning(const Tuning& tuning);
  LogStats stats() const;
  std::vector<PageStats> page_stats() const;
  /// Larger values stay in memory.
  std::size_t value_bytes_max() const noexcept;

  // The rest is for stores.

  /// Lets the writer thread call `owner`, which must stay valid until detach().
  void attach(Owner& owner);
  /// The log does not call `owner` after this returns. It never waits for the disk.
  void detach(Owner& owner);
  /// Makes the writer thread ask the owners for values soon.
  void wake() noexcept;
  /// Returns false while the log is paused, retired, failing or stalled.
  bool is_writable() const noexcept;
  /// Returns a number that changes whenever values have been written.
  std::uint64_t progress() const noexcept;
  /// Reports that a write has waited in vain for progress(). The log counts as stalled until the
  /// writer thread ends a round.
  void report_stall() noexcept;
  /// Returns false if the page of `location` has been dropped or reused.
  bool is_current(const Location& location) const noexcept;
  /// Returns a number that changes whenever entries that were in use stop being current.
  std::uint32_t drop_count() const noexcept;
  /// Reads `entry` into `buffer` and waits for the disk, which a Reader never does.
  Fetched read_blocking(const Entry& entry, std::string& buffer);
  /// Reports that no item refers to `entry` any more.
  void release(const Entry& entry) noexcept;

  /// Identifies the files' contents. A process changes it before its first write.
  std::uint64_t identity() const noexcept;
  /// Returns whether the files still have `identity`, which comes from a snapshot. Only then may
  /// the snapshot's entries be adopted. REQUIRES: The log is paused.
  bool begin_adoption(std::uint64_t identity);
  /// Counts `entry` as in use. Returns false if it cannot be in these files.
  bool adopt(const Entry& entry);

  /// Runs one round of the writer thread on this thread, and returns whether it found work.
  /// REQUIRES: The log is paused.
  bool work_for_test();

 private:
  friend class Reader;

  std::unique_ptr<LogParts> parts_;
};

}  // namespace kvferry::flash

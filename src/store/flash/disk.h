// Disk: the files and their page table, with the counting and reporting of what is read and
// written.
//
// Threads: Any thread may call the functions for reads. The others belong to the writer thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <sys/uio.h>
#include <vector>

#include "core/base/result.h"
#include "store/flash/batch.h"
#include "store/flash/entry.h"
#include "store/flash/file_set.h"
#include "store/flash/options.h"
#include "store/flash/page_table.h"

namespace kvferry::flash {

struct DiskCounts {
  std::atomic<std::uint64_t> objects_written{0};
  std::atomic<std::uint64_t> bytes_written{0};
  std::atomic<std::uint64_t> write_errors{0};
  std::atomic<std::uint64_t> compact_rescues{0};
  std::atomic<std::uint64_t> compact_skipped{0};
  std::atomic<std::uint64_t> objects_read{0};
  std::atomic<std::uint64_t> bytes_read{0};
  std::atomic<std::uint64_t> bad_checksums{0};
  std::atomic<std::uint64_t> read_errors{0};
  std::atomic<std::uint64_t> io_queue{0};
};

class Disk {
 public:
  /// REQUIRES: The sizes in `options` have been checked.
  explicit Disk(LogOptions options);

  const LogOptions& options() const noexcept { return options_; }
  std::size_t entry_bytes_max() const noexcept { return entry_bytes_max_; }
  FileSet& files() noexcept { return files_; }
  PageTable& pages() noexcept { return pages_; }
  DiskCounts& counts() noexcept { return counts_; }
  LogStats stats() const;

  /// Checks and counts a read of `entry`, which ended with `bytes` or the errno value `error`.
  /// The value in the result points into `bytes`.
  Fetched verify(const Entry& entry, std::string_view bytes, int error);
  void report_read_error(const Location& location, int error);

  /// Gives the items of `batch` their locations, and writes them. Those that end up written count
  /// as live until they are released. Returns false if a write failed.
  bool append(Batch& batch);
  bool has_written() const noexcept { return has_written_; }
  /// Starts an outage, or continues one. The next successful append() ends it.
  void fail(const base::Error& error);
  /// Ends the outage, if there is one.
  void recover();
  bool is_failing() const noexcept { return is_failing_.load(std::memory_order_relaxed); }
  /// Starts an outage if the kernel has failed to write earlier data back.
  void check_write_back();

  /// After each failure, append() writes nothing until a probe has reached the disk. A dead disk
  /// therefore costs no page of readable items, and the page cache cannot fake a recovery.
  bool needs_probe() const noexcept { return needs_probe_.load(std::memory_order_relaxed); }
  /// Writes a few unused bytes, and returns their place unless that failed.
  std::optional<Location> write_probe();
  /// Waits for the disk, so the caller must hold no lock.
  void confirm_probe(const Location& probe);

 private:
  bool append_stream(Batch& batch, Stream stream);
  bool write_run(Stream stream);
  void notify(Severity severity, std::string_view text) const;

  const LogOptions options_;
  const std::size_t entry_bytes_max_;
  FileSet files_;
  PageTable pages_;
  DiskCounts counts_;
  std::atomic<bool> is_failing_{false};
  std::atomic<bool> needs_probe_{false};
  std::size_t probes_ = 0;
  bool has_written_ = false;
  std::vector<BatchItem*> run_;  // Items that are adjacent in one page, and not yet written.
  std::vector<iovec> run_parts_;
};

}  // namespace kvferry::flash

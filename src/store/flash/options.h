// The settings and the statistics of a flash log.
//
// Source:  The names follow memcached's `-o ext_*` options and `extstore_*` statistics.
// Threads: Values.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kvferry::flash {

inline constexpr std::uint64_t kPageBytesMin = std::uint64_t{64} << 10;
inline constexpr std::uint64_t kPageBytesMax = std::uint64_t{1} << 30;
inline constexpr std::uint64_t kWriteBufferBytesMin = std::uint64_t{16} << 10;
inline constexpr std::uint64_t kPagesMax = std::uint64_t{1} << 20;
inline constexpr std::uint32_t kReadThreadsMax = 256;

struct FileOptions {
  std::string path{};       // A regular file, which is created if it is missing.
  std::uint64_t bytes = 0;  // It is rounded down to whole pages, and must hold at least one.
};

/// The settings that may change while the log is open.
struct Tuning {
  std::uint64_t value_bytes_min = 512;             // Smaller values stay in memory.
  std::optional<std::chrono::seconds> item_age{};  // None: only memory pressure moves values.
  std::chrono::seconds low_ttl{0};                 // Values with less TTL share their own pages.
  std::uint32_t recache_rate = 2000;               // One in so many hits returns to memory.
  double max_fragmentation = 0.8;                  // A page with a smaller live share is compacted.
  std::uint32_t compact_under = 0;                 // Free pages. 0: one percent of all pages.
  std::uint32_t drop_under = 0;                    // The same, for drops_unread.
  std::chrono::microseconds max_sleep{1'000'000};  // Of the idle writer thread.
  bool drops_unread = false;                       // Compaction drops items that were never read.
};

enum class Severity : std::uint8_t { Info, Warning, Error };

struct LogOptions {
  std::vector<FileOptions> files{};
  std::uint64_t page_bytes = std::uint64_t{64} << 20;
  /// It limits the size of a value on flash, and is cut to the size of a page.
  std::uint64_t write_buffer_bytes = std::uint64_t{4} << 20;
  std::uint32_t read_threads = 1;  // They start with the first reader that does not use io_uring.
  Tuning tuning{};
  /// Set this in the new process of an upgrade in place. A locked file is then no error: the log
  /// serves reads, and starts to write once the old process has released the lock.
  bool waits_for_lock = false;
  /// A file with other contents is then overwritten with a warning. Otherwise it is an error.
  bool overwrites_other_files = false;
  /// Receives sentences for the operator's log, on any thread. It must not call the log.
  std::function<void(Severity, std::string_view)> on_notice{};
};

/// Values with a similar life expectancy share pages, so that pages become empty by themselves.
enum class Stream : std::uint8_t { Default, Compacted, LowTtl };

struct LogStats {
  // State.
  std::uint64_t limit_maxbytes = 0;
  std::uint64_t pages_free = 0;
  std::uint64_t pages_used = 0;
  std::uint64_t objects_used = 0;
  std::uint64_t bytes_used = 0;
  std::uint64_t bytes_fragmented = 0;  // Bytes of closed pages that no item refers to.
  std::uint64_t io_queue = 0;          // Reads that were started and have not ended.
  bool is_failing = false;             // The last write failed.
  bool is_stalled = false;             // No value gets to the disk, so writes evict items.
  // Counts since the start.
  std::uint64_t page_allocs = 0;
  std::uint64_t page_evictions = 0;
  std::uint64_t page_reclaims = 0;
  std::uint64_t objects_evicted = 0;
  std::uint64_t bytes_evicted = 0;
  std::uint64_t objects_written = 0;
  std::uint64_t bytes_written = 0;
  std::uint64_t objects_read = 0;
  std::uint64_t bytes_read = 0;
  std::uint64_t compact_rescues = 0;
  std::uint64_t compact_lost = 0;     // Live entries that compaction could not read or find.
  std::uint64_t compact_skipped = 0;  // Entries that drops_unread removed.
  std::uint64_t bad_checksums = 0;
  std::uint64_t read_errors = 0;
  std::uint64_t write_errors = 0;
};

/// One page, as `stats extstore` shows it.
struct PageStats {
  std::uint32_t generation = 0;  // 0: the page is free.
  std::uint64_t live_bytes = 0;
  Stream stream = Stream::Default;
};

}  // namespace kvferry::flash

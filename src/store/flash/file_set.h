// FileSet: the files of a log, seen as one sequence of pages.
//
//   open() -> try_prepare() until it returns true -> renew_identity() -> write() ... -> unlock()
//
// An empty file gets the magic bytes in open(). Nothing else in a file changes before this process
// holds the locks of all files.
//
// The log is the flash tier, which holds values on disk. Its identity is a number in the files'
// headers, by which a snapshot of the store recognises the contents that it refers to.
//
// Threads: Any thread may call the const functions. The rest needs one thread at a time.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <sys/uio.h>
#include <vector>

#include "core/base/result.h"
#include "store/flash/entry.h"
#include "store/flash/options.h"

namespace kvferry::flash {

/// A position in a file.
struct Extent {
  int descriptor = -1;
  std::uint64_t offset = 0;
};

struct ReadOutcome {
  std::size_t bytes = 0;  // These were read, also if an error followed.
  int error = 0;          // An errno value, which is ENODATA at the end of the file.
};

/// Reads all of `buffer`, or as much as precedes an error.
ReadOutcome read_fully(const Extent& from, std::span<char> buffer) noexcept;

class FileSet {
 public:
  /// `options` outlive the set, and their sizes have been checked.
  explicit FileSet(const LogOptions& options) : options_(options) {}
  FileSet(const FileSet&) = delete;
  FileSet& operator=(const FileSet&) = delete;
  ~FileSet();

  /// Opens and checks the files, and creates those that are missing.
  base::Result<void> open();
  /// Locks and preallocates the files, and gives them headers unless they have matching ones.
  /// Returns false if another process holds a lock; locked_path() then names the file.
  base::Result<bool> try_prepare();
  bool is_prepared() const noexcept { return is_prepared_; }
  const std::string& locked_path() const noexcept { return locked_path_; }
  void unlock() noexcept;

  std::uint64_t identity() const noexcept { return identity_.load(std::memory_order_relaxed); }
  /// Returns whether the files' headers have `identity` now. If so, identity() returns it too.
  bool accept_identity(std::uint64_t identity);
  /// Writes a new identity, which invalidates every earlier snapshot.
  base::Result<void> renew_identity();

  /// The functions that take a location require its page to be one of these files.
  Extent extent_of(const Location& location) const noexcept;
  const std::string& path_of(const Location& location) const noexcept;
  /// Writes all of `parts`, which it modifies.
  base::Result<void> write(const Location& location, std::span<iovec> parts) const;
  /// Returns an error that the kernel has met since the last call while it wrote cached data to the
  /// disk. It neither starts nor waits for any I/O.
  base::Result<void> check_write_back() const;
  /// Sends the cached `bytes` at `location` to the disk, and waits for the result.
  base::Result<void> write_back(const Location& location, std::size_t bytes) const;
  /// Makes the files and their names survive a power failure.
  base::Result<void> sync() const;

 private:
  struct File {
    std::string path;
    int descriptor = -1;
    std::uint32_t first_page = 0;
    std::uint32_t pages = 0;
  };

  const File& file_of(const Location& location) const noexcept;
  std::uint64_t bytes_of(const File& file) const noexcept {
    return file.pages * options_.page_bytes;
  }
  /// Returns the identity in the files' headers, or 0 unless all files match the options.
  std::uint64_t read_identity() const;
  base::Result<void> check(const File& file) const;
  base::Result<void> mark_if_empty(const File& file) const;
  base::Result<void> allocate(const File& file) const;
  void report_other_contents(const File& file) const;

  const LogOptions& options_;
  std::vector<File> files_;
  std::string locked_path_;
  std::atomic<std::uint64_t> identity_{0};
  bool is_prepared_ = false;
};

}  // namespace kvferry::flash

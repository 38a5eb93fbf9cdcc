// Journal: the write-ahead log of an engine, which holds the batches that its tables lack.
//
// Batches have consecutive sequence numbers. The file `journal-N.log` holds the records of one
// write buffer, from number N on. batch.h defines a record.
//
// While each record is synchronised, the newest file is filled with zeros ahead of them. An fsync
// then changes neither the file's size nor its blocks, and so writes no metadata. Zeros behind the
// last record are unused space, whereas a torn record leaves other bytes. As with a file that has
// lost whole records, only LAST_COMMIT shows whether records lay there (directory.h).
//
// Errors:  after an error, the journal must not be written any more.
// Threads: one at a time, except that any thread may call the const functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/result.h"
#include "core/net/socket.h"

namespace kvferry::durable {

class Journal {
 public:
  explicit Journal(std::string directory) : directory_(std::move(directory)) {}

  /// Passes the changes of each record after `sequence` to `visit`, up to the first record that is
  /// missing or damaged. Returns whether nothing was left over.
  base::Result<bool> replay(std::uint64_t sequence,
                            const std::function<void(std::string_view changes)>& visit) const;
  /// Deletes the files that begin at or before `sequence`, so that no power failure revives them.
  base::Result<void> remove_through(std::uint64_t sequence) const;

  base::Result<void> append(std::uint64_t sequence, std::string_view changes);
  /// Fills the file ahead if that pays. Call it after an append() that sync() will follow.
  void fill_ahead(std::size_t record_bytes) noexcept;
  /// Makes the disk begin the work of the next sync(), without waiting for it.
  void start_sync() const noexcept;
  /// Brings all appended records to the disk.
  base::Result<void> sync();
  /// The next record begins a new file. REQUIRES: The files before the current one are removed.
  base::Result<void> end_file();

 private:
  std::string path_of(std::uint64_t first_sequence) const;
  base::Result<std::vector<std::uint64_t>> list_files() const;

  const std::string directory_;
  net::Fd file_;
  std::string path_;
  std::string unsynced_path_;     // The previous file, if sync() has not covered its end.
  std::uint64_t used_bytes_ = 0;  // Of the file.
  std::uint64_t synced_bytes_ = 0;
  std::uint64_t filled_bytes_ = 0;
  bool is_name_synced_ = true;
};

}  // namespace kvferry::durable

// Compactor: copies the live entries of a sparse page to another page, one buffer at a time.
//
// Stubs point at the new place before the old page is freed. A read that finds the old page reused
// therefore finds a newer ticket when it asks the store again.
//
// A stub is the item in memory that refers to a value on flash, and its ticket is that value's
// place and checksum. The owners are the stores that hold the stubs.
//
// Threads: The writer thread.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "store/flash/batch.h"
#include "store/flash/disk.h"
#include "store/flash/options.h"
#include "store/flash/owner.h"
#include "store/flash/page_table.h"

namespace kvferry::flash {

class Compactor {
 public:
  /// The compactor uses `batch` only during step().
  /// All three arguments must outlive it.
  Compactor(Disk& disk, Owners& owners, Batch& batch) noexcept
      : disk_(disk), owners_(owners), batch_(batch) {}

  /// Compacts the next part of a page. Returns false if there is nothing to do or a write failed.
  bool step(const Tuning& tuning);

 private:
  /// Adds the live entries in `bytes` to the batch, and returns how many bytes it has scanned.
  std::size_t select_live(std::string_view bytes, const Compaction& compaction);
  void claim(BatchItem& item, bool drops_unread);
  void relocate_written();

  Disk& disk_;
  Owners& owners_;
  Batch& batch_;
  std::optional<Compaction> current_;
  bool has_read_failed_ = false;  // In the previous step.
};

}  // namespace kvferry::flash

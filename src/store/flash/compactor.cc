#include "store/flash/compactor.h"

#include <algorithm>
#include <cerrno>
#include <mutex>
#include <span>

#include "store/flash/format.h"

namespace kvferry::flash {

namespace {

/// A read error spoils at least a block of this size.
constexpr std::uint64_t kDiskBlockBytes = 4096;

/// Returns the distance from `from` to the first byte after the error that may be readable.
std::size_t bytes_to_skip(const Extent& from, const ReadOutcome& read,
                          std::size_t left_bytes) noexcept {
  if (read.error == ENODATA) {
    return left_bytes;
  }
  const std::uint64_t next_block = (from.offset + read.bytes) / kDiskBlockBytes + 1;
  return std::min<std::size_t>(next_block * kDiskBlockBytes - from.offset, left_bytes);
}

}  // namespace

bool Compactor::step(const Tuning& tuning) {
  if (!current_.has_value() || !disk_.pages().is_current(current_->next)) {
    current_ = disk_.pages().select_compaction(tuning);
  }
  if (!current_.has_value()) {
    return false;
  }
  Compaction& compaction = *current_;
  const std::size_t left_bytes = compaction.end_bytes - compaction.next.offset;
  const std::span<char> part = batch_.buffer().first(std::min(batch_.buffer().size(), left_bytes));
  const Extent from = disk_.files().extent_of(compaction.next);
  const ReadOutcome read = read_fully(from, part);
  batch_.clear();
  std::size_t scanned_bytes = select_live({part.data(), read.bytes}, compaction);
  if (read.error != 0) {
    disk_.report_read_error(compaction.next, read.error);
    // The next step reads the place again. Only a repeated error is skipped.
    if (scanned_bytes == 0 && has_read_failed_) {
      scanned_bytes = bytes_to_skip(from, read, left_bytes);
    }
  }
  has_read_failed_ = read.error != 0;
  const bool is_written = disk_.append(batch_);
  relocate_written();
  if (!is_written) {
    return false;
  }
  compaction.next.offset += static_cast<std::uint32_t>(scanned_bytes);
  // The buffer holds any whole entry, so a full read brings no progress only at the page's end.
  if ((scanned_bytes == 0 && read.error == 0) || scanned_bytes == left_bytes) {
    disk_.pages().finish_compaction(compaction.next);
    current_.reset();
  }
  return true;
}

std::size_t Compactor::select_live(std::string_view bytes, const Compaction& compaction) {
  EntryScanner scanner(bytes, compaction.next, disk_.entry_bytes_max());
  while (batch_.items().size() < kBatchItemsMax) {
    const std::optional<Entry> entry = scanner.next();
    if (!entry.has_value()) {
      break;
    }
    BatchItem item{.entry = *entry,
                   .source = entry->location,
                   .at = entry->location.offset - compaction.next.offset,
                   .stream = Stream::Compacted};
    claim(item, compaction.drops_unread);
    if (item.owner != 0) {
      batch_.add_in_place(item);
    }
  }
  return scanner.scanned_bytes();
}

void Compactor::claim(BatchItem& item, bool drops_unread) {
  const std::scoped_lock lock(owners_.mutex);
  for (const Owners::Member& member : owners_.members) {
    const Claim answer = member.owner->claim(batch_.key_of(item), item.entry, drops_unread);
    if (answer == Claim::Live) {
      item.owner = member.number;
      return;
    }
    if (answer == Claim::Dropped) {
      ++disk_.counts().compact_skipped;
      return;
    }
  }
}

void Compactor::relocate_written() {
  const std::scoped_lock lock(owners_.mutex);
  for (const BatchItem& item : batch_.items()) {
    if (!item.is_written) {
      continue;
    }
    Entry old = item.entry;
    old.location = item.source;
    Owner* const owner = owners_.find(item.owner);
    if (owner != nullptr && owner->relocate(batch_.key_of(item), old, item.entry.location)) {
      disk_.pages().release(old);
      ++disk_.counts().compact_rescues;
    } else {
      disk_.pages().release(item.entry);
    }
  }
}

}  // namespace kvferry::flash

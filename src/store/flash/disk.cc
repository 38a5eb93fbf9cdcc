#include "store/flash/disk.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "store/flash/format.h"

namespace kvferry::flash {

namespace {

/// The system's limit for one pwritev().
constexpr std::size_t kRunPartsMax = 1024;
/// A probe is written just before a page's entries, and does not touch the file's header.
constexpr std::uint32_t kProbeBytes = 512;
static_assert(kFileHeaderBytes + kProbeBytes <= kPageStartBytes);

std::size_t count_pages(const LogOptions& options) noexcept {
  std::size_t pages = 0;
  for (const FileOptions& file : options.files) {
    pages += file.bytes / options.page_bytes;
  }
  return pages;
}

/// Counts an error, and returns whether it is the 1st, 10th, 100th and so on, which are reported.
bool count_error(std::atomic<std::uint64_t>& errors, std::uint64_t& count) noexcept {
  count = errors.fetch_add(1, std::memory_order_relaxed) + 1;
  std::uint64_t rest = count;
  while (rest % 10 == 0) {
    rest /= 10;
  }
  return rest == 1;
}

}  // namespace

Disk::Disk(LogOptions options)
    : options_(std::move(options)),
      entry_bytes_max_(
          std::min(options_.write_buffer_bytes, options_.page_bytes - kPageStartBytes)),
      files_(options_),
      pages_(count_pages(options_), static_cast<std::uint32_t>(options_.page_bytes),
             static_cast<std::uint32_t>(entry_bytes_max_)) {
  run_.reserve(kBatchItemsMax);
  run_parts_.reserve(kRunPartsMax);
}

LogStats Disk::stats() const {
  LogStats stats = pages_.stats();
  stats.is_failing = is_failing();
  stats.objects_written = counts_.objects_written;
  stats.bytes_written = counts_.bytes_written;
  stats.write_errors = counts_.write_errors;
  stats.compact_rescues = counts_.compact_rescues;
  stats.compact_skipped = counts_.compact_skipped;
  stats.objects_read = counts_.objects_read;
  stats.bytes_read = counts_.bytes_read;
  stats.bad_checksums = counts_.bad_checksums;
  stats.read_errors = counts_.read_errors;
  stats.io_queue = counts_.io_queue;
  return stats;
}

void Disk::notify(Severity severity, std::string_view text) const {
  if (options_.on_notice) {
    options_.on_notice(severity, text);
  }
}

Fetched Disk::verify(const Entry& entry, std::string_view bytes, int error) {
  if (error == 0 && is_intact(entry, bytes)) {
    counts_.objects_read.fetch_add(1, std::memory_order_relaxed);
    counts_.bytes_read.fetch_add(bytes.size(), std::memory_order_relaxed);
    return {FetchStatus::Ok, entry, bytes.substr(kEntryHeadBytes + entry.key_bytes)};
  }
  if (!pages_.is_current(entry.location)) {
    return {FetchStatus::Gone, entry, {}};
  }
  if (error != 0) {
    report_read_error(entry.location, error);
    return {FetchStatus::Failed, entry, {}};
  }
  if (std::uint64_t count = 0; count_error(counts_.bad_checksums, count)) {
    notify(Severity::Warning, "the value at byte " +
                                  std::to_string(files_.extent_of(entry.location).offset) +
                                  " of the flash file " + files_.path_of(entry.location) +
                                  " fails its checksum and is a miss (" + std::to_string(count) +
                                  " so far); check the disk");
  }
  return {FetchStatus::Damaged, entry, {}};
}

void Disk::report_read_error(const Location& location, int error) {
  if (std::uint64_t count = 0; count_error(counts_.read_errors, count)) {
    const base::Error cause =
        base::Error::from_errno("cannot read the flash file " + files_.path_of(location), error);
    notify(Severity::Error, cause.text() + "; the affected items are misses (" +
                                std::to_string(count) + " failed reads so far); check the disk");
  }
}

void Disk::fail(const base::Error& error) {
  ++counts_.write_errors;
  needs_probe_.store(true, std::memory_order_relaxed);
  if (!is_failing_.exchange(true, std::memory_order_relaxed)) {
    notify(Severity::Error,
           error.text() + "; until a write succeeds, values stay in memory and may be evicted");
  }
}

void Disk::recover() {
  needs_probe_.store(false, std::memory_order_relaxed);
  if (is_failing_.exchange(false, std::memory_order_relaxed)) {
    notify(Severity::Info, "writes to the flash tier succeed again");
  }
}

void Disk::check_write_back() {
  if (const base::Result<void> checked = files_.check_write_back(); !checked) {
    fail(checked.error());
  }
}

std::optional<Location> Disk::write_probe() {
  // Probe the page that would be dropped next. If there is none, rotate through the pages, in case
  // only a part of the disk is bad.
  const auto in_turn = static_cast<std::uint32_t>(probes_++ % count_pages(options_));
  const Location probe{.page = pages_.next_to_drop().value_or(in_turn),
                       .offset = kPageStartBytes - kProbeBytes};
  std::array<char, kProbeBytes> zeros{};
  iovec part{zeros.data(), zeros.size()};
  if (const base::Result<void> written = files_.write(probe, {&part, 1}); !written) {
    fail(written.error());
    return std::nullopt;
  }
  return probe;
}

void Disk::confirm_probe(const Location& probe) {
  if (const base::Result<void> written = files_.write_back(probe, kProbeBytes); !written) {
    fail(written.error());
    return;
  }
  needs_probe_.store(false, std::memory_order_relaxed);
}

bool Disk::append(Batch& batch) {
  if (needs_probe()) {
    return false;
  }
  if (batch.items().empty()) {
    return true;
  }
  if (!has_written_) {
    if (const base::Result<void> renewed = files_.renew_identity(); !renewed) {
      fail(renewed.error());
      return false;
    }
    has_written_ = true;
  }
  for (const Stream stream : {Stream::Default, Stream::Compacted, Stream::LowTtl}) {
    if (!append_stream(batch, stream)) {
      return false;
    }
  }
  recover();
  return true;
}

bool Disk::append_stream(Batch& batch, Stream stream) {
  for (BatchItem& item : batch.items()) {
    if (item.stream != stream) {
      continue;
    }
    const std::size_t bytes = stored_bytes(item.entry);
    const bool ends_run = run_parts_.size() == kRunPartsMax || !pages_.fits(stream, bytes);
    if (ends_run && !write_run(stream)) {
      return false;
    }
    item.entry.location = pages_.allocate(stream, bytes);
    char* const head = batch.buffer().data() + item.at;
    put_entry_head(head, item.entry);
    if (!run_.empty() && run_.back()->at + stored_bytes(run_.back()->entry) == item.at) {
      run_parts_.back().iov_len += bytes;
    } else {
      run_parts_.push_back({head, bytes});
    }
    run_.push_back(&item);
  }
  return write_run(stream);
}

bool Disk::write_run(Stream stream) {
  if (run_.empty()) {
    return true;
  }
  const base::Result<void> written = files_.write(run_.front()->entry.location, run_parts_);
  if (written) {
    std::size_t bytes = 0;
    for (BatchItem* const item : run_) {
      item->is_written = true;
      bytes += stored_bytes(item->entry);
    }
    counts_.objects_written += run_.size();
    counts_.bytes_written += bytes;
  } else {
    for (const BatchItem* const item : run_) {
      pages_.release(item->entry);
    }
    // The next attempt takes a spare page, in case only this part of the disk is bad.
    if (!pages_.is_exhausted()) {
      pages_.close(stream);
    }
    fail(written.error());
  }
  run_.clear();
  run_parts_.clear();
  return written.has_value();
}

}  // namespace kvferry::flash

#include "store/flash/log.h"

#include <mutex>
#include <string>
#include <utility>

#include "core/base/check.h"
#include "store/flash/format.h"
#include "store/flash/log_parts.h"

namespace kvferry::flash {

namespace {

base::Error invalid_option(std::string text) {
  return {base::ErrorCode::InvalidInput, std::move(text)};
}

base::Result<void> check_options(const LogOptions& options) {
  using std::to_string;
  if (options.page_bytes < kPageBytesMin || options.page_bytes > kPageBytesMax) {
    return invalid_option("the flash page size is " + to_string(options.page_bytes) +
                          " bytes; it must be from " + to_string(kPageBytesMin) + " to " +
                          to_string(kPageBytesMax));
  }
  if (options.write_buffer_bytes < kWriteBufferBytesMin) {
    return invalid_option("the flash write buffer has " + to_string(options.write_buffer_bytes) +
                          " bytes; it needs at least " + to_string(kWriteBufferBytesMin));
  }
  if (options.read_threads == 0 || options.read_threads > kReadThreadsMax) {
    return invalid_option("the flash tier has " + to_string(options.read_threads) +
                          " threads; it must be from 1 to " + to_string(kReadThreadsMax));
  }
  if (options.files.empty()) {
    return invalid_option("the flash tier has no file; name one");
  }
  std::uint64_t pages = 0;
  for (const FileOptions& file : options.files) {
    if (file.bytes < options.page_bytes) {
      return invalid_option("the flash file " + file.path + " has " + to_string(file.bytes) +
                            " bytes, which is less than one page of " +
                            to_string(options.page_bytes) +
                            "; choose a larger file or smaller pages");
    }
    pages += file.bytes / options.page_bytes;
    if (pages > kPagesMax) {
      return invalid_option("the flash files have more than " + to_string(kPagesMax) +
                            " pages; choose smaller files or larger pages");
    }
  }
  return {};
}

}  // namespace

base::Result<std::unique_ptr<Log>> Log::open(const LogOptions& options) {
  if (base::Result<void> checked = check_options(options); !checked) {
    return std::move(checked).error();
  }
  auto parts = std::make_unique<LogParts>(options);
  FileSet& files = parts->disk.files();
  if (base::Result<void> opened = files.open(); !opened) {
    return std::move(opened).error();
  }
  base::Result<bool> prepared = files.try_prepare();
  if (!prepared) {
    return std::move(prepared).error();
  }
  if (!*prepared && !options.waits_for_lock) {
    return base::Error(base::ErrorCode::Refused,
                       "another process uses the flash file " + files.locked_path() +
                           "; stop it, or give each process its own file");
  }
  parts->writer.start();
  return std::make_unique<Log>(std::move(parts));
}

Log::Log(std::unique_ptr<LogParts> parts) : parts_(std::move(parts)) {}

Log::~Log() {
  const std::scoped_lock lock(parts_->owners.mutex);
  KVF_CHECK(parts_->owners.members.empty());
}

void Log::pause() {
  parts_->writer.pause();
}

void Log::resume() {
  parts_->writer.resume();
}

void Log::retire() {
  parts_->writer.retire();
}

void Log::sync() {
  const LogOptions& options = parts_->disk.options();
  if (const base::Result<void> synced = parts_->disk.files().sync(); !synced && options.on_notice) {
    options.on_notice(Severity::Error,
                      synced.error().text() + "; its values may be misses after the next start");
  }
}

Tuning Log::tuning() const {
  return parts_->writer.tuning();
}

void Log::set_tuning(const Tuning& tuning) {
  parts_->writer.set_tuning(tuning);
}

LogStats Log::stats() const {
  LogStats result = parts_->disk.stats();
  result.is_stalled = parts_->writer.is_stalled();
  return result;
}

std::vector<PageStats> Log::page_stats() const {
  return parts_->disk.pages().page_stats();
}

std::size_t Log::value_bytes_max() const noexcept {
  return parts_->disk.entry_bytes_max() - kEntryHeadBytes - UINT8_MAX;
}

void Log::attach(Owner& owner) {
  Owners& owners = parts_->owners;
  const std::scoped_lock lock(owners.mutex);
  owners.members.push_back({++owners.last_number, &owner});
}

void Log::detach(Owner& owner) {
  Owners& owners = parts_->owners;
  const std::scoped_lock lock(owners.mutex);
  std::erase_if(owners.members,
                [&owner](const Owners::Member& member) { return member.owner == &owner; });
}

void Log::wake() noexcept {
  parts_->writer.wake();
}

bool Log::is_writable() const noexcept {
  return !parts_->writer.is_paused() && !parts_->disk.is_failing() && !parts_->writer.is_stalled();
}

std::uint64_t Log::progress() const noexcept {
  return parts_->disk.counts().objects_written.load(std::memory_order_relaxed);
}

void Log::report_stall() noexcept {
  parts_->writer.report_stall();
}

bool Log::is_current(const Location& location) const noexcept {
  return parts_->disk.pages().is_current(location);
}

std::uint32_t Log::drop_count() const noexcept {
  return parts_->disk.pages().drop_count();
}

void Log::release(const Entry& entry) noexcept {
  parts_->disk.pages().release(entry);
}

std::uint64_t Log::identity() const noexcept {
  return parts_->disk.files().identity();
}

bool Log::begin_adoption(std::uint64_t identity) {
  return parts_->writer.begin_adoption(identity);
}

bool Log::adopt(const Entry& entry) {
  return parts_->disk.pages().adopt(entry);
}

bool Log::work_for_test() {
  return parts_->writer.work_for_test();
}

}  // namespace kvferry::flash

#include "store/durable/engine/journal.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <memory>
#include <new>
#include <sys/stat.h>
#include <sys/uio.h>
#include <system_error>
#include <unistd.h>

#include "core/base/file.h"
#include "core/base/number_text.h"
#include "store/durable/engine/batch.h"

namespace kvferry::durable {
namespace {

constexpr std::string_view kJournalPrefix = "journal-";
constexpr mode_t kJournalMode = 0600;
/// A file has at most this many unused bytes.
constexpr std::size_t kJournalFillBytes = std::size_t{256} << 10;
/// For a larger record, writing its space twice costs more than the metadata.
constexpr std::size_t kFilledRecordBytesMax = std::size_t{32} << 10;

/// The text has the form of RocksDB's errors, so that the engine's users need to know only one.
base::Error journal_error(std::string_view action, const std::string& path, int number = errno) {
  return base::Error::from_errno(fmt::format("IO error: cannot {} {}", action, path), number);
}

base::Result<void> sync_unless_removed(const std::string& path) {
  const net::Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.is_set() ? ::fsync(file.get()) != 0 : errno != ENOENT) {
    return journal_error("synchronise", path);
  }
  return {};
}

/// Reads a file one record at a time, because damage may have made it larger than the memory.
class RecordReader {
 public:
  explicit RecordReader(std::string path)
      : path_(std::move(path)), file_(::open(path_.c_str(), O_RDONLY | O_CLOEXEC)) {}

  /// Passes records to `visit` and advances `sequence`. Returns whether nothing was left over.
  base::Result<bool> replay(std::uint64_t& sequence,
                            const std::function<void(std::string_view)>& visit) {
    struct stat status{};
    if (!file_.is_set() || ::fstat(file_.get(), &status) != 0) {
      return journal_error("open", path_);
    }
    unread_ = static_cast<std::uint64_t>(status.st_size);
    while (unread_ != 0 || !rest_.empty()) {
      int number = fill(sizeof(RecordHead));
      if (number == 0 && rest_.size() >= sizeof(RecordHead)) {
        number = fill(record_bytes(rest_));
      }
      if (number != 0) {
        return journal_error("read", path_, number);
      }
      const auto changes = take_record(rest_, sequence + 1);
      if (!changes) {
        return is_unused();
      }
      ++sequence;
      visit(*changes);
    }
    return true;
  }

 private:
  base::Result<bool> is_unused() {
    if (rest_.size() + unread_ > kJournalFillBytes) {
      return false;
    }
    if (const int number = fill(rest_.size() + unread_); number != 0) {
      return journal_error("read", path_, number);
    }
    return rest_.find_first_not_of('\0') == std::string_view::npos;
  }

  /// Makes `rest_` hold `bytes`, if the file has so many. Returns 0 or an error number.
  int fill(std::uint64_t bytes) {
    constexpr std::uint64_t kReadAheadBytes = std::uint64_t{1} << 20;
    if (bytes <= rest_.size() || bytes - rest_.size() > unread_) {
      return 0;
    }
    const std::size_t size =
        rest_.size() + std::min(unread_, std::max(bytes - rest_.size(), kReadAheadBytes));
    std::unique_ptr<char[]> larger(new (std::nothrow) char[size]);
    if (larger == nullptr) {
      return ENOMEM;
    }
    for (std::size_t at = rest_.copy(larger.get(), size); at < size;) {
      const ssize_t count = ::read(file_.get(), larger.get() + at, size - at);
      if (count <= 0) {
        return count == 0 ? EIO : errno;
      }
      at += static_cast<std::size_t>(count);
    }
    unread_ -= size - rest_.size();
    buffer_ = std::move(larger);
    rest_ = {buffer_.get(), size};
    return 0;
  }

  std::string path_;
  net::Fd file_;
  std::uint64_t unread_ = 0;
  std::unique_ptr<char[]> buffer_;
  std::string_view rest_;  // The end of buffer_ that no record has taken.
};

}  // namespace

std::string Journal::path_of(std::uint64_t first_sequence) const {
  return fmt::format("{}/{}{:016}.log", directory_, kJournalPrefix, first_sequence);
}

base::Result<std::vector<std::uint64_t>> Journal::list_files() const {
  std::vector<std::uint64_t> files;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(directory_, error), end; !error && entry != end;
       entry.increment(error)) {
    const std::string stem = entry->path().stem().string();
    std::uint64_t first = 0;
    if (stem.starts_with(kJournalPrefix) &&
        base::read_number(std::string_view(stem).substr(kJournalPrefix.size()), first) &&
        entry->path() == path_of(first)) {
      files.push_back(first);
    }
  }
  if (error) {
    return journal_error("list", directory_, error.value());
  }
  std::ranges::sort(files);
  return files;
}

base::Result<bool> Journal::replay(std::uint64_t sequence,
                                   const std::function<void(std::string_view)>& visit) const {
  auto files = list_files();
  if (!files) {
    return std::move(files).error();
  }
  for (const std::uint64_t first : *files) {
    if (first <= sequence) {
      continue;  // The tables already hold this file's batches, because a flush covers whole files.
    }
    if (auto is_whole = RecordReader(path_of(first)).replay(sequence, visit);
        !is_whole || !*is_whole) {
      return is_whole;
    }
  }
  return true;
}

base::Result<void> Journal::remove_through(std::uint64_t sequence) const {
  auto files = list_files();
  if (!files) {
    return std::move(files).error();
  }
  for (const std::uint64_t first : *files) {
    if (const std::string path = path_of(first); first <= sequence && ::unlink(path.c_str()) != 0) {
      return journal_error("delete", path);
    }
  }
  return files->empty() ? base::Result<void>() : sync_unless_removed(directory_);
}

base::Result<void> Journal::append(std::uint64_t sequence, std::string_view changes) {
  if (!file_.is_set()) {
    path_ = path_of(sequence);
    file_ = net::Fd(::open(path_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, kJournalMode));
    if (!file_.is_set()) {
      return journal_error("create", path_);
    }
    is_name_synced_ = false;
  }
  RecordHead head = record_head(sequence, changes);
  const std::size_t size = head.size() + changes.size();
  for (std::size_t at = 0; at < size;) {
    const std::size_t head_at = std::min(at, head.size());
    const std::string_view rest = changes.substr(at - head_at);
    const std::array parts{iovec{head.data() + head_at, head.size() - head_at},
                           iovec{const_cast<char*>(rest.data()), rest.size()}};
    const ssize_t count = ::writev(file_.get(), parts.data(), parts.size());
    if (count <= 0) {
      return journal_error("write", path_, count == 0 ? EIO : errno);
    }
    at += static_cast<std::size_t>(count);
  }
  used_bytes_ += size;
  return {};
}

/// It waits for two synchronised records in a row, so that a relaxed policy writes no zeros.
void Journal::fill_ahead(std::size_t record_bytes) noexcept {
  static std::array<char, kJournalFillBytes>
      zeros{};  // If it were const, the binary would hold it.
  const bool follows_sync = synced_bytes_ != 0 && synced_bytes_ + record_bytes == used_bytes_;
  if (used_bytes_ >= filled_bytes_ && follows_sync && record_bytes <= kFilledRecordBytesMax) {
    // A full disk may still have room for the records, so an error is left to them.
    [[maybe_unused]] const ssize_t count =
        ::pwrite(file_.get(), zeros.data(), zeros.size(), static_cast<off_t>(used_bytes_));
    filled_bytes_ = used_bytes_ + zeros.size();
  }
}

void Journal::start_sync() const noexcept {
  // The result is ignored, because this call does not wait, and fdatasync() reports any error.
  static_cast<void>(::sync_file_range(file_.get(), 0, 0, SYNC_FILE_RANGE_WRITE));
}

base::Result<void> Journal::sync() {
  if (!unsynced_path_.empty()) {
    if (auto synced = sync_unless_removed(std::exchange(unsynced_path_, {})); !synced) {
      return synced;
    }
  }
  if (std::exchange(synced_bytes_, used_bytes_) != used_bytes_ && ::fdatasync(file_.get()) != 0) {
    return journal_error("synchronise", path_);
  }
  return std::exchange(is_name_synced_, true) ? base::Result<void>()
                                              : sync_unless_removed(directory_);
}

/// Only the newest file keeps unused space. Release 0.4.0 takes that for the trace of a power
/// failure, and would drop all later files.
base::Result<void> Journal::end_file() {
  const bool has_unused = filled_bytes_ > used_bytes_;
  if (has_unused && ::ftruncate(file_.get(), static_cast<off_t>(used_bytes_)) != 0) {
    return journal_error("shorten", path_);
  }
  // Close the file, because an open descriptor would keep its space in use after its removal.
  unsynced_path_ = has_unused || synced_bytes_ != used_bytes_ ? path_ : "";
  file_ = net::Fd();
  used_bytes_ = synced_bytes_ = filled_bytes_ = 0;
  return {};
}

}  // namespace kvferry::durable

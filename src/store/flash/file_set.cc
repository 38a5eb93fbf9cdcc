#include "store/flash/file_set.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <fcntl.h>
#include <optional>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/file.h"
#include "store/flash/format.h"

namespace kvferry::flash {

namespace {

std::uint64_t size_of_file(int descriptor) noexcept {
  struct stat status{};
  return fstat(descriptor, &status) == 0 ? static_cast<std::uint64_t>(status.st_size) : 0;
}

bool is_same_file(int first, int second) noexcept {
  struct stat one{};
  struct stat other{};
  return fstat(first, &one) == 0 && fstat(second, &other) == 0 && one.st_dev == other.st_dev &&
         one.st_ino == other.st_ino;
}

/// A power failure during a file's creation can leave zeros in place of its magic bytes.
bool is_blank_file(int descriptor) noexcept {
  std::array<char, kMagic.size()> magic{};
  const std::uint64_t size = size_of_file(descriptor);
  return size == 0 || (size == magic.size() && read_fully({descriptor, 0}, magic).error == 0 &&
                       std::ranges::all_of(magic, [](char byte) { return byte == 0; }));
}

bool has_other_contents(int descriptor) noexcept {
  std::array<char, kMagic.size()> magic{};
  return !is_blank_file(descriptor) && (read_fully({descriptor, 0}, magic).error != 0 ||
                                        std::string_view(magic.data(), magic.size()) != kMagic);
}

/// Returns 0 or an errno value.
int write_fully(Extent to, std::span<iovec> parts) noexcept {
  while (!parts.empty()) {
    const ssize_t result = pwritev(to.descriptor, parts.data(), static_cast<int>(parts.size()),
                                   static_cast<off_t>(to.offset));
    if (result < 0 && errno == EINTR) {
      continue;
    }
    if (result <= 0) {
      return result < 0 ? errno : ENOSPC;
    }
    auto written = static_cast<std::size_t>(result);
    to.offset += written;
    while (!parts.empty() && written >= parts.front().iov_len) {
      written -= parts.front().iov_len;
      parts = parts.subspan(1);
    }
    if (!parts.empty()) {
      parts.front().iov_base = static_cast<char*>(parts.front().iov_base) + written;
      parts.front().iov_len -= written;
    }
  }
  return 0;
}

base::Result<void> sync_range(const std::string& path, const Extent& from, std::size_t bytes,
                              unsigned flags) {
  if (sync_file_range(from.descriptor, static_cast<off_t>(from.offset), static_cast<off_t>(bytes),
                      flags) == 0) {
    return {};
  }
  const int error = errno;
  // These errors mean that a sandbox or the file system lacks the call, not that the disk has
  // failed.
  if (error == ENOSYS || error == EPERM || error == EINVAL || error == EOPNOTSUPP) {
    return {};
  }
  return base::Error::from_errno("cannot write to the flash file " + path, error);
}

}  // namespace

ReadOutcome read_fully(const Extent& from, std::span<char> buffer) noexcept {
  std::size_t done = 0;
  while (done < buffer.size()) {
    const iovec rest{buffer.data() + done, buffer.size() - done};
    const ssize_t result =
        preadv(from.descriptor, &rest, 1, static_cast<off_t>(from.offset + done));
    if (result > 0) {
      done += static_cast<std::size_t>(result);
    } else if (result == 0) {
      return {done, ENODATA};
    } else if (errno != EINTR) {
      return {done, errno};
    }
  }
  return {done, 0};
}

FileSet::~FileSet() {
  for (const File& file : files_) {
    static_cast<void>(close(file.descriptor));
  }
}

base::Result<void> FileSet::open() {
  std::uint32_t first_page = 0;
  files_.reserve(options_.files.size());
  for (const FileOptions& wanted : options_.files) {
    const int descriptor =
        ::open(wanted.path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOCTTY, S_IRUSR | S_IWUSR);
    if (descriptor < 0) {
      const int error = errno;
      return base::Error::from_errno("cannot open the flash file " + wanted.path, error);
    }
    const auto pages = static_cast<std::uint32_t>(wanted.bytes / options_.page_bytes);
    files_.push_back({wanted.path, descriptor, first_page, pages});
    first_page += pages;
    if (base::Result<void> checked = check(files_.back()); !checked) {
      return checked;
    }
    // Entries are read one at a time, so read-ahead would only waste the disk's bandwidth.
    static_cast<void>(posix_fadvise(descriptor, 0, 0, POSIX_FADV_RANDOM));
  }
  for (const File& file : files_) {
    if (base::Result<void> marked = mark_if_empty(file); !marked) {
      return marked;
    }
  }
  return {};
}

base::Result<void> FileSet::mark_if_empty(const File& file) const {
  if (!is_blank_file(file.descriptor)) {
    return {};
  }
  // The magic bytes reach the disk before the file grows, so that a start after a crash accepts it.
  std::array<char, kMagic.size()> magic{};
  kMagic.copy(magic.data(), magic.size());
  iovec part{magic.data(), magic.size()};
  base::Result<void> written = write({.page = file.first_page}, {&part, 1});
  if (written && fdatasync(file.descriptor) != 0) {
    const int error = errno;
    return base::Error::from_errno("cannot write to the flash file " + file.path, error);
  }
  return written;
}

base::Result<void> FileSet::check(const File& file) const {
  struct stat status{};
  if (fstat(file.descriptor, &status) != 0 || !S_ISREG(status.st_mode)) {
    return base::Error(base::ErrorCode::InvalidInput,
                       "the flash file " + file.path + " is not a regular file; name one");
  }
  for (const File& other : files_) {
    if (&other != &file && is_same_file(other.descriptor, file.descriptor)) {
      return base::Error(base::ErrorCode::InvalidInput, "the flash files " + other.path + " and " +
                                                            file.path +
                                                            " are the same file; name it once");
    }
  }
  if (!options_.overwrites_other_files && has_other_contents(file.descriptor)) {
    return base::Error(base::ErrorCode::InvalidInput,
                       "the flash path " + file.path + " names a file of " +
                           std::to_string(status.st_size) +
                           " bytes that is not a kvferry flash file; delete it or choose another "
                           "path");
  }
  // Check the limit first, because growing a file past it would raise SIGXFSZ on the caller's
  // thread.
  rlimit limit{};
  if (getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur < bytes_of(file)) {
    return base::Error(base::ErrorCode::Exhausted,
                       "the flash file " + file.path + " needs " + std::to_string(bytes_of(file)) +
                           " bytes, but the file size limit is " + std::to_string(limit.rlim_cur) +
                           "; raise it (ulimit -f) or choose a smaller size");
  }
  return {};
}

base::Result<bool> FileSet::try_prepare() {
  for (const File& file : files_) {
    const int error = base::try_lock(file.descriptor);
    if (error == 0) {
      continue;
    }
    if (error != EWOULDBLOCK) {
      return base::Error::from_errno("cannot lock the flash file " + file.path, error);
    }
    locked_path_ = file.path;
    return false;
  }
  const std::uint64_t found = read_identity();
  for (const File& file : files_) {
    report_other_contents(file);
    if (base::Result<void> allocated = allocate(file); !allocated) {
      return std::move(allocated).error();
    }
  }
  identity_.store(found, std::memory_order_relaxed);
  if (found == 0) {
    if (base::Result<void> renewed = renew_identity(); !renewed) {
      return std::move(renewed).error();
    }
  }
  is_prepared_ = true;
  return true;
}

void FileSet::report_other_contents(const File& file) const {
  if (has_other_contents(file.descriptor) && options_.on_notice) {
    const std::uint64_t size = size_of_file(file.descriptor);
    options_.on_notice(Severity::Warning,
                       "overwriting " + file.path + " (" + std::to_string(size) +
                           " bytes), which is not a kvferry flash file; this is expected for a "
                           "file that memcached's extstore has left");
  }
}

base::Result<void> FileSet::allocate(const File& file) const {
  const auto before = static_cast<off_t>(size_of_file(file.descriptor));
  const auto bytes = static_cast<off_t>(bytes_of(file));
  int error = EINTR;
  while (error == EINTR) {
    error = fallocate(file.descriptor, 0, 0, bytes) == 0 ? 0 : errno;
  }
  if (error == 0 || error == EOPNOTSUPP) {
    error = ftruncate(file.descriptor, bytes) == 0 ? 0 : errno;
  }
  if (error == 0) {
    return {};
  }
  std::string what =
      "cannot reserve " + std::to_string(bytes) + " bytes for the flash file " + file.path;
  // Undo the partial allocation, which would leave the disk full.
  if (ftruncate(file.descriptor, before) != 0) {
    what += ", or restore its size";
  }
  return base::Error(base::ErrorCode::System, base::Error::from_errno(what, error).text() +
                                                  "; free disk space or choose a smaller size");
}

void FileSet::unlock() noexcept {
  for (const File& file : files_) {
    static_cast<void>(flock(file.descriptor, LOCK_UN));
  }
}

std::uint64_t FileSet::read_identity() const {
  FileHeader expected{.page_bytes = static_cast<std::uint32_t>(options_.page_bytes)};
  for (const File& file : files_) {
    std::array<char, kFileHeaderBytes> bytes{};
    if (read_fully({file.descriptor, 0}, bytes).error != 0) {
      return 0;
    }
    const std::optional<FileHeader> header = parse_file_header({bytes.data(), bytes.size()});
    if (!header.has_value() || size_of_file(file.descriptor) != bytes_of(file)) {
      return 0;
    }
    expected.pages = file.pages;
    expected.identity = expected.file_number == 0 ? header->identity : expected.identity;
    if (*header != expected) {
      return 0;
    }
    ++expected.file_number;
  }
  return expected.identity;
}

bool FileSet::accept_identity(std::uint64_t identity) {
  if (identity == 0 || identity != read_identity()) {
    return false;
  }
  identity_.store(identity, std::memory_order_relaxed);
  return true;
}

base::Result<void> FileSet::renew_identity() {
  FileHeader header{.page_bytes = static_cast<std::uint32_t>(options_.page_bytes)};
  if (getrandom(&header.identity, sizeof(header.identity), 0) < 0) {
    return base::Error::from_errno("cannot choose an identity for the flash files", errno);
  }
  header.identity |= 1;
  for (const File& file : files_) {
    header.pages = file.pages;
    std::array<char, kFileHeaderBytes> bytes = compose_file_header(header);
    iovec part{bytes.data(), bytes.size()};
    if (base::Result<void> written = write({.page = file.first_page}, {&part, 1}); !written) {
      return written;
    }
    ++header.file_number;
  }
  identity_.store(header.identity, std::memory_order_relaxed);
  return {};
}

const FileSet::File& FileSet::file_of(const Location& location) const noexcept {
  return *(std::ranges::upper_bound(files_, location.page, {}, &File::first_page) - 1);
}

Extent FileSet::extent_of(const Location& location) const noexcept {
  const File& file = file_of(location);
  return {file.descriptor,
          (location.page - file.first_page) * options_.page_bytes + location.offset};
}

const std::string& FileSet::path_of(const Location& location) const noexcept {
  return file_of(location).path;
}

base::Result<void> FileSet::write(const Location& location, std::span<iovec> parts) const {
  if (const int error = write_fully(extent_of(location), parts); error != 0) {
    return base::Error::from_errno("cannot write to the flash file " + path_of(location), error);
  }
  return {};
}

base::Result<void> FileSet::check_write_back() const {
  for (const File& file : files_) {
    // The kernel reports errors for the whole file, so syncing a range past its end collects them
    // without waiting.
    const Extent past_end{file.descriptor, bytes_of(file) + options_.page_bytes};
    if (base::Result<void> synced = sync_range(file.path, past_end, 1, SYNC_FILE_RANGE_WAIT_BEFORE);
        !synced) {
      return synced;
    }
  }
  return {};
}

base::Result<void> FileSet::write_back(const Location& location, std::size_t bytes) const {
  return sync_range(
      path_of(location), extent_of(location), bytes,
      SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
}

base::Result<void> FileSet::sync() const {
  for (const File& file : files_) {
    const int error =
        fdatasync(file.descriptor) == 0 ? base::sync_parent_directory(file.path) : errno;
    if (error != 0) {
      return base::Error::from_errno("cannot synchronise the flash file " + file.path, error);
    }
  }
  return {};
}

}  // namespace kvferry::flash

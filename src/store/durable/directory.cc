#include "store/durable/directory.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <ctime>
#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <string_view>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <system_error>
#include <unistd.h>
#include <unordered_set>
#include <utility>

#include "core/base/file.h"
#include "core/base/text_file.h"
#include "store/durable/engine/engine.h"
#include "store/durable/layout.h"

namespace kvferry::durable {
namespace {

namespace fs = std::filesystem;

constexpr const char* kMarkerName = "KVFERRY";
constexpr const char* kNewMarkerName = "KVFERRY.new";
constexpr const char* kLastCommitName = "LAST_COMMIT";
constexpr const char* kProbeName = "PROBE";
constexpr const char* kSetAsideName = "damaged";
constexpr std::string_view kDataName = "data";
constexpr std::size_t kMarkerBytesMax = 4096;
/// Each backup keeps files alive that compaction would delete, so their number is limited.
constexpr std::size_t kBackupsMax = 4;
constexpr std::size_t kCommitDigits = 20;
constexpr std::size_t kSectorBytes = 512;
/// The search for trailing zeros covers this much of a manifest's end.
constexpr std::size_t kManifestTailBytes = std::size_t{1} << 20;
/// This stands in for the free space of a file system that does not report it.
constexpr std::uint64_t kUnknownFreeBytes = std::uint64_t{1} << 50;
constexpr mode_t kPrivateDirectoryMode = 0700;
constexpr mode_t kPrivateFileMode = 0600;

base::Error directory_refusal(std::string reason) {
  return {base::ErrorCode::InvalidInput, std::move(reason)};
}

base::Result<void> sync_directory(const fs::path& path) {
  const net::Fd directory(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!directory.is_set() || ::fsync(directory.get()) != 0) {
    return base::Error::from_errno("cannot synchronise " + path.string(), errno);
  }
  return {};
}

/// Creates `path` if it is missing, and syncs its parent, so that it survives a power failure. A
/// missing parent is an error, because it is most likely a typing mistake or an absent volume.
base::Result<void> make_directory(const fs::path& path) {
  if (::access(path.c_str(), F_OK) == 0) {
    return {};
  }
  if (::mkdir(path.c_str(), kPrivateDirectoryMode) == 0 || errno == EEXIST) {
    return sync_directory(path / "..");
  }
  if (errno == ENOENT) {
    return directory_refusal(
        "its parent directory does not exist; check the path and the mounts, or create it");
  }
  return base::Error::from_errno("cannot create " + path.string(), errno);
}

/// Returns 0 or an errno value. `file` must be the result of the last system call.
int write_synced(const net::Fd& file, std::string_view text) {
  if (!file.is_set()) {
    return errno;
  }
  const int error_number = base::write_at(file.get(), 0, text);
  return error_number == 0 && ::fsync(file.get()) != 0 ? errno : error_number;
}

base::Result<void> write_marker(const fs::path& path) {
  const std::string text = encode_marker(kLayoutVersion);
  const net::Fd file(
      ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, kPrivateFileMode));
  if (const int error_number = write_synced(file, text); error_number != 0) {
    return base::Error::from_errno("cannot write " + path.string(), error_number);
  }
  return sync_directory(path.parent_path());
}

base::Result<std::uint32_t> read_marker(const fs::path& path) {
  auto text = base::read_text_file(path.string(), kMarkerBytesMax);
  if (!text) {
    return std::move(text).error();
  }
  const std::optional<std::uint32_t> version = parse_marker(*text);
  if (!version) {
    return directory_refusal(
        fmt::format("its file {} is damaged; restore the directory from a backup", kMarkerName));
  }
  if (*version > kLayoutVersion) {
    return directory_refusal(fmt::format(
        "has layout version {}, and this kvferry reads only up to version {}; use a newer kvferry",
        *version, kLayoutVersion));
  }
  return *version;
}

base::Result<void> check_empty(const fs::path& path) {
  std::string foreign;
  std::error_code error;
  for (fs::directory_iterator entry(path, error); !error && entry != fs::directory_iterator();
       entry.increment(error)) {
    const fs::path name = entry->path().filename();
    if (name.extension() == ".ndb" || name.stem() == "noxu") {
      return directory_refusal(
          "holds a Noxu database, whose files kvferry cannot read; choose an empty directory, and "
          "copy the data through a client or let the ring repair this node");
    }
    if (name != "lost+found") {
      foreign = name.string();
    }
  }
  if (error) {
    return base::Error::from_errno("cannot list the directory", error.value());
  }
  if (!foreign.empty()) {
    return directory_refusal(fmt::format(
        "is not a durable store, and holds other files such as '{}'; choose an empty directory",
        foreign));
  }
  return {};
}

/// Returns the layout of the store in the directory, or 0 if one can be created there. That
/// includes a directory in which a creation was interrupted.
base::Result<std::uint32_t> layout_in(const fs::path& path) {
  if (::access((path / kMarkerName).c_str(), F_OK) == 0) {
    return read_marker(path / kMarkerName);
  }
  if (::access((path / kNewMarkerName).c_str(), F_OK) != 0) {
    if (auto checked = check_empty(path); !checked) {
      return std::move(checked).error();
    }
  }
  return std::uint32_t{0};
}

std::string backup_name(std::int64_t now_ms) {
  constexpr std::int64_t kMillis = 1000;
  const std::time_t seconds = now_ms / kMillis;
  std::tm time{};
  static_cast<void>(gmtime_r(&seconds, &time));
  return fmt::format("{:04}{:02}{:02}T{:02}{:02}{:02}.{:03}Z", time.tm_year + 1900, time.tm_mon + 1,
                     time.tm_mday, time.tm_hour, time.tm_min, time.tm_sec, now_ms % kMillis);
}

}  // namespace

base::Result<std::unique_ptr<Directory>> Directory::open(const std::string& path) {
  std::error_code error;
  const fs::path absolute = fs::absolute(path, error);
  if (error) {
    return base::Error::from_errno("cannot resolve the path", error.value());
  }
  if (auto made = make_directory(absolute); !made) {
    return std::move(made).error();
  }
  net::Fd lock(::open(absolute.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!lock.is_set()) {
    return base::Error::from_errno("cannot open the directory", errno);
  }
  if (const int error_number = base::try_lock(lock.get()); error_number != 0) {
    return error_number == EWOULDBLOCK
               ? base::Error(
                     base::ErrorCode::Refused,
                     "is in use by another process or pool; stop that one, or choose another path")
               : base::Error::from_errno("cannot lock the directory", error_number);
  }
  auto layout = layout_in(absolute);
  if (!layout) {
    return std::move(layout).error();
  }
  const bool is_store = *layout != 0;
  if (auto marked = is_store ? base::Result<void>() : write_marker(absolute / kNewMarkerName);
      !marked) {
    return std::move(marked).error();
  }
  std::unique_ptr<Directory> directory(new Directory(absolute.string(), std::move(lock)));
  directory->is_new_ = !is_store;
  directory->last_commit_ = net::Fd(::openat(directory->lock_.get(), kLastCommitName,
                                             O_RDWR | O_CREAT | O_CLOEXEC, kPrivateFileMode));
  if (!directory->last_commit_.is_set()) {
    return base::Error::from_errno(std::string("cannot open ") + kLastCommitName, errno);
  }
  return directory;
}

base::Result<void> Directory::check(const std::string& path) {
  std::error_code error;
  if (!fs::exists(path, error)) {
    return {};
  }
  auto layout = layout_in(path);
  return layout ? base::Result<void>() : std::move(layout).error();
}

base::Result<void> Directory::finish_creation() {
  if (::fsync(lock_.get()) != 0 ||
      ::renameat(lock_.get(), kNewMarkerName, lock_.get(), kMarkerName) != 0 ||
      ::fsync(lock_.get()) != 0) {
    return base::Error::from_errno(std::string("cannot create ") + kMarkerName, errno);
  }
  is_new_ = false;
  return {};
}

/// Only one digit changes, so the write is atomic and needs no free space.
base::Result<void> Directory::mark() const {
  const std::string text = encode_marker(kLayoutVersion);
  const net::Fd file(
      ::openat(lock_.get(), is_new_ ? kNewMarkerName : kMarkerName, O_WRONLY | O_CLOEXEC));
  if (const int error_number = write_synced(file, text); error_number != 0) {
    return base::Error::from_errno(std::string("IO error: cannot write ") + kMarkerName,
                                   error_number);
  }
  return {};
}

std::string Directory::data_path_of(const std::string& path) {
  return (fs::path(path) / kDataName).string();
}

bool Directory::retry_with_trimmed_manifest(const std::function<bool()>& open_database) const {
  const auto current = base::read_text_file(data_path() + "/CURRENT", kMarkerBytesMax);
  if (!current) {
    return false;
  }
  const std::string path = data_path() + "/" + current->substr(0, current->find('\n'));
  const net::Fd file(::open(path.c_str(), O_RDWR | O_CLOEXEC));
  struct stat status{};
  if (!file.is_set() || ::fstat(file.get(), &status) != 0) {
    return false;
  }
  const auto size = static_cast<std::size_t>(status.st_size);
  std::string tail(std::min(size, kManifestTailBytes), '\0');
  const std::size_t v4_at = size - tail.size();
  if (::pread(file.get(), tail.data(), tail.size(), static_cast<off_t>(v4_at)) !=
      std::ssize(tail)) {
    return false;
  }
  const std::size_t zeros_at = v4_at + (tail.find_last_not_of('\0') + 1);
  const std::size_t end = (zeros_at + kSectorBytes - 1) / kSectorBytes * kSectorBytes;
  if (end >= size || ::ftruncate(file.get(), static_cast<off_t>(end)) != 0) {
    return false;
  }
  if (open_database()) {
    return true;
  }
  [[maybe_unused]] const int restored = ::ftruncate(file.get(), status.st_size);
  return false;
}

base::Result<void> Directory::check_last_commit(std::uint64_t commit_number) const {
  std::array<char, kCommitDigits> digits{};
  std::uint64_t known = 0;
  if (::pread(last_commit_.get(), digits.data(), digits.size(), 0) > 0) {
    // A power failure may leave the file without a number. `known` then stays 0, and the check
    // passes.
    static_cast<void>(std::from_chars(digits.data(), digits.data() + digits.size(), known));
  }
  if (known <= commit_number) {
    return {};
  }
  return directory_refusal(
      fmt::format("has lost acknowledged writes: its data ends at commit {}, but commit {} was on "
                  "disk; restore a backup, or delete its file {} to accept the loss",
                  commit_number, known, kLastCommitName));
}

base::Result<void> Directory::check_present() const {
  if (!is_new_ && ::faccessat(lock_.get(), kMarkerName, F_OK, 0) != 0 && errno == ENOENT) {
    return base::Error(base::ErrorCode::System, "the store's files have been deleted");
  }
  return {};
}

void Directory::note_commit(std::uint64_t commit_number) const noexcept {
  std::array<char, kCommitDigits + 1> line{};
  const fmt::format_int digits(commit_number);
  line.fill('0');
  line.back() = '\n';
  std::copy_n(digits.data(), digits.size(), line.data() + kCommitDigits - digits.size());
  [[maybe_unused]] const ssize_t written =
      ::pwrite(last_commit_.get(), line.data(), line.size(), 0);
}

bool Directory::has_room(std::size_t bytes) const {
  const net::Fd probe(::openat(lock_.get(), kProbeName, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC,
                               kPrivateFileMode));
  static_cast<void>(::unlinkat(lock_.get(), kProbeName, 0));
  return probe.is_set() && ::posix_fallocate(probe.get(), 0, static_cast<off_t>(bytes)) == 0 &&
         ::write(probe.get(), "\n", 1) == 1 && ::fsync(probe.get()) == 0;
}

DiskUsage Directory::usage() const {
  const auto free_bytes = [this]() -> std::uint64_t {
    struct statvfs volume{};
    const bool is_known = ::fstatvfs(lock_.get(), &volume) == 0 && volume.f_blocks != 0;
    return is_known ? std::min(volume.f_bavail * volume.f_frsize, kUnknownFreeBytes)
                    : kUnknownFreeBytes;
  };
  DiskUsage found{.free_bytes = free_bytes()};
  std::unordered_set<ino_t> counted;  // A new table has two names while RocksDB takes it over.
  std::error_code error;
  for (fs::directory_iterator entry(data_path(), error);
       !error && entry != fs::directory_iterator(); entry.increment(error)) {
    struct stat status{};
    if (::stat(entry->path().c_str(), &status) == 0 && counted.insert(status.st_ino).second) {
      const auto bytes = static_cast<std::uint64_t>(status.st_size);
      found.directory_bytes += bytes;
      found.log_bytes += entry->path().extension() == ".log" ? bytes : 0;
      found.table_file_bytes += entry->path().extension() == ".sst" ? bytes : 0;
      found.largest_file_bytes = std::max(found.largest_file_bytes, bytes);
      found.linked_bytes += status.st_nlink > 1 ? bytes : 0;
    }
  }
  // Measure again and take the minimum, so that a file that a compaction has written or removed
  // meanwhile does not count as both used and free.
  found.free_bytes = std::min(found.free_bytes, free_bytes());
  return found;
}

base::Result<std::string> Directory::back_up(Engine& engine, std::int64_t now_ms) const {
  const fs::path parent = fs::path(path_) / "backups";
  std::error_code error;
  std::size_t count = 0;
  for (fs::directory_iterator entry(parent, error); !error && entry != fs::directory_iterator();
       entry.increment(error)) {
    ++count;
  }
  if (count >= kBackupsMax) {
    return base::Error(
        base::ErrorCode::Exhausted,
        fmt::format("{} holds {} backups; move or delete some", parent.string(), count));
  }
  fs::path copy = parent / backup_name(now_ms);
  while (fs::exists(copy, error)) {
    copy = parent / backup_name(++now_ms);
  }
  // The marker comes last, so an incomplete copy is not taken for a store.
  base::Result<void> step = make_directory(parent);
  if (step) {
    step = make_directory(copy);
  }
  if (step) {
    step = engine.checkpoint((copy / kDataName).string());
  }
  if (step) {
    step = write_marker(copy / kMarkerName);
  }
  if (!step) {
    fs::remove_all(copy, error);
    return std::move(step).error();
  }
  return copy.string();
}

/// The marker changes first. After a crash at any later step, a start takes the directory for one
/// whose creation was interrupted, and completes it with the old data or without.
base::Result<std::string> Directory::set_aside(std::int64_t now_ms) const {
  const fs::path parent = fs::path(path_) / kSetAsideName;
  const fs::path aside = parent / backup_name(now_ms);
  base::Result<void> step = make_directory(parent);
  if (step) {
    step = make_directory(aside);
  }
  if (step) {
    step = write_marker(aside / kMarkerName);
  }
  if (!step) {
    return std::move(step).error();
  }
  if (::renameat(lock_.get(), kMarkerName, lock_.get(), kNewMarkerName) != 0 ||
      ::fsync(lock_.get()) != 0 ||
      ::rename(data_path().c_str(), (aside / kDataName).c_str()) != 0 ||
      ::unlinkat(lock_.get(), kLastCommitName, 0) != 0) {
    return base::Error::from_errno("cannot move the data to " + aside.string(), errno);
  }
  if (step = sync_directory(aside); !step) {
    return std::move(step).error();
  }
  return aside.string();
}

void Directory::remove_set_aside(const std::string& aside) {
  std::error_code ignored;
  fs::remove_all(aside, ignored);
  fs::remove(fs::path(aside).parent_path(), ignored);  // That fails unless it is empty.
}

}  // namespace kvferry::durable

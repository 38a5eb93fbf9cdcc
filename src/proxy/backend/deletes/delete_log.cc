#include "proxy/backend/deletes/delete_log.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <limits>
#include <sys/stat.h>
#include <system_error>
#include <unistd.h>
#include <utility>

#include "core/base/file.h"
#include "proxy/backend/deletes/delete_format.h"
#include "proxy/placement/hash_crc.h"

namespace kvferry::backend {
namespace {

constexpr std::uint64_t kEmptyLogBytes = kDeleteLogHeader.size();
constexpr int kLogOpenFlags = O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK;

/// Processes lock these bytes of the file. Their offsets are part of the format.
enum class LockByte : std::uint8_t { Content, Replay, Presence };

struct flock lock_range(LockByte byte, short type) {
  struct flock range{};
  range.l_type = type;
  range.l_start = static_cast<off_t>(byte);
  range.l_len = 1;
  return range;
}

bool set_lock(int file, LockByte byte, short type, int command = F_OFD_SETLK) {
  struct flock range = lock_range(byte, type);
  while (fcntl(file, command, &range) != 0) {
    if (errno != EINTR) {
      return false;
    }
  }
  return true;
}

bool has_other_users(int file) {
  struct flock range = lock_range(LockByte::Presence, F_WRLCK);
  return fcntl(file, F_OFD_GETLK, &range) != 0 || range.l_type != F_UNLCK;
}

/// Returns 0 after an error, which makes the log count as lost.
std::uint64_t size_of_file(int file) noexcept {
  struct stat status{};
  return fstat(file, &status) == 0 ? static_cast<std::uint64_t>(status.st_size) : 0;
}

/// An error shortens the result, which makes the log count as lost.
std::string read_log_at(int file, std::uint64_t offset, std::size_t bytes_max) {
  std::string bytes;
  base::read_at(file, offset, bytes_max, bytes);
  return bytes;
}

base::Error log_file_error(std::string_view verb, const std::string& path, int error) {
  return base::Error::from_errno(fmt::format("cannot {} '{}'", verb, path), error);
}

/// Returns 0 or an errno value. The file gets its name last, because without its header it would
/// count as lost. It is synced only with its first record, because a pool may create thousands.
int create_log_file(const std::string& path) {
  std::error_code failure;
  std::filesystem::create_directories(std::filesystem::path(path).parent_path(), failure);
  if (failure) {
    return failure.value();
  }
  std::string staged = path + ".XXXXXX";
  const base::Fd file(mkostemp(staged.data(), O_CLOEXEC));
  if (!file.is_set()) {
    return errno;
  }
  int error = base::write_at(file.get(), 0, kDeleteLogHeader);
  if (error == 0 && link(staged.c_str(), path.c_str()) != 0) {
    error = errno == EEXIST ? 0 : errno;
  }
  unlink(staged.c_str());
  return error;
}

int sync_log_file(int file, const std::string& path) {
  return fdatasync(file) != 0 ? errno : base::sync_parent_directory(path);
}

base::Result<base::Fd> open_existing_log(const std::string& path) {
  base::Fd file(::open(path.c_str(), kLogOpenFlags));
  struct stat status{};
  if (!file.is_set() || fstat(file.get(), &status) != 0) {
    return log_file_error("open", path, errno);
  }
  if (!S_ISREG(status.st_mode)) {
    return base::Error(base::ErrorCode::InvalidInput,
                       fmt::format("'{}' is not a regular file; remove it", path));
  }
  if (is_later_delete_format(read_log_at(file.get(), 0, kEmptyLogBytes))) {
    return base::Error(base::ErrorCode::Unsupported,
                       fmt::format("'{}' has the format of a later version; use that version, or "
                                   "flush the server and remove the file",
                                   path));
  }
  return file;
}

bool is_missing_path(const std::filesystem::path& path) {
  return access(path.c_str(), F_OK) != 0 && errno == ENOENT;
}

base::Result<base::Fd> open_log_file(const std::string& path) {
  if (const int error = is_missing_path(path) ? create_log_file(path) : 0; error != 0) {
    return log_file_error("create", path, error);
  }
  base::Result<base::Fd> file = open_existing_log(path);
  if (file && !set_lock(file->get(), LockByte::Presence, F_RDLCK)) {
    return log_file_error("lock", path, errno);
  }
  return file;
}

}  // namespace

std::string delete_log_path(const PoolOptions& pool, const placement::ServerOptions& server) {
  constexpr std::size_t kHostBytesMax = 160;
  std::string host = server.host.substr(0, kHostBytesMax);
  std::ranges::replace_if(host, [](char byte) { return byte == '/' || byte == '\0'; }, '_');
  if (host != server.host) {
    host += fmt::format("-{:08x}", placement::hash_crc32a(server.host));
  }
  // A Redis log's name includes db_base, because a flush empties only the pool's own databases.
  const std::string databases =
      pool.protocol == Protocol::Redis ? fmt::format("-db{}", pool.redis.db_base) : "";
  return std::filesystem::path(pool.delete_log.directory) /
         fmt::format("{}-{}{}.deletes", host, server.port, databases);
}

LogLimit log_limit_of(const PoolOptions& pool) {
  return {.bytes_max = pool.delete_log.bytes_max,
          .refuses = pool.diversion.is_on() && pool.on_return != OnReturn::Flush &&
                     pool.delete_log.overflow != OnOverflow::Flush};
}

/// Locks the log against the other threads, and then against the other processes.
class DeleteLog::Guard {
 public:
  explicit Guard(const DeleteLog& log) : threads_(log.mutex_), file_(log.file_.get()) {
    set_lock(file_, LockByte::Content, F_WRLCK, F_OFD_SETLKW);
  }
  ~Guard() { set_lock(file_, LockByte::Content, F_UNLCK); }

 private:
  std::scoped_lock<std::mutex> threads_;
  int file_;
};

DeleteLog::DeleteLog(std::string path, base::Fd file, std::function<void()> on_pending)
    : path_(std::move(path)), file_(std::move(file)), on_pending_(std::move(on_pending)) {}

DeleteLog::~DeleteLog() {
  if (is_discovered_ && !has_file_changed() && !has_other_users(file_.get())) {
    unlink(path_.c_str());
  } else if (needs_sync_) {
    sync_log_file(file_.get(), path_);
  }
}

base::Result<std::shared_ptr<DeleteLog>> DeleteLog::open(const std::string& path,
                                                         std::function<void()> on_pending) {
  base::Result<base::Fd> file = open_log_file(path);
  if (!file) {
    return std::move(file).error();
  }
  std::shared_ptr<DeleteLog> log(
      new DeleteLog(path, std::move(file).value(), std::move(on_pending)));
  if (auto refreshed = log->refresh(); !refreshed) {
    return std::move(refreshed).error();
  }
  return log;
}

std::shared_ptr<DeleteLog> DeleteLog::open_discovered(const std::string& path,
                                                      std::function<void()> on_pending) {
  std::shared_ptr<DeleteLog> log(new DeleteLog(path, base::Fd(), std::move(on_pending)));
  log->is_discovered_ = true;
  if (const auto opened = log->refresh(); !opened) {
    log->lose(opened.error().text());
  }
  return log;
}

base::Result<void> DeleteLog::check(const std::string& path) {
  if (!is_missing_path(path)) {
    const base::Result<base::Fd> file = open_existing_log(path);
    return file ? base::Result<void>() : file.error();
  }
  std::filesystem::path ancestor(path);
  while (ancestor.has_relative_path() && is_missing_path(ancestor)) {
    ancestor = ancestor.parent_path();
  }
  if (access(ancestor.empty() ? "." : ancestor.c_str(), W_OK | X_OK) != 0) {
    return log_file_error("create", path, errno);
  }
  return {};
}

bool DeleteLog::has_file_changed() const noexcept {
  return size_of_file(file_.get()) != kEmptyLogBytes;
}

int DeleteLog::truncate(std::uint64_t size) {
  index_ = RecordIndex();
  read_to_ = 0;
  return ftruncate(file_.get(), static_cast<off_t>(size)) == 0 ? 0 : errno;
}

/// The replay of another process may be anywhere in the file, so a shared one gets every record.
bool DeleteLog::awaits_replay(std::string_view record) const {
  const std::optional<std::uint64_t> offset = index_.find(record);
  return offset && *offset >= read_to_ && !is_shared_ &&
         read_log_at(file_.get(), *offset, record.size()) == record;
}

std::uint64_t DeleteLog::inspect() {
  if (is_loss_unrecorded_) {
    return 0;
  }
  const std::uint64_t size = size_of_file(file_.get());
  if (size < kEmptyLogBytes || read_log_at(file_.get(), 0, kEmptyLogBytes) != kDeleteLogHeader) {
    if (!loss_) {
      discard(size == 0 ? "it was found marked as lost" : "its header is damaged");
    }
    return 0;
  }
  loss_.reset();
  is_pending_ = size != kEmptyLogBytes;
  return size;
}

void DeleteLog::discard(std::string reason) {
  if (!loss_) {
    loss_ = std::move(reason);
    ++counts_.losses;
  }
  is_pending_ = true;
  is_loss_unrecorded_ = truncate(0) != 0;
  needs_sync_ = true;
}

bool DeleteLog::append(std::string_view records, const LogLimit& limit) {
  const Guard guard(*this);
  const bool was_pending = is_pending_;
  const std::uint64_t size = inspect();
  std::string fresh;
  std::size_t count = 0;
  for_each_packed(records, [&](std::string_view record) {
    if (!awaits_replay(record)) {
      fresh += record;
      ++count;
    }
  });
  const bool is_full = size != 0 && size + fresh.size() > limit.bytes_max;
  if (count == 0 || (is_full && limit.refuses)) {
    return count == 0;
  }
  is_pending_ = true;
  needs_sync_ = true;
  counts_.missed += count;
  if (is_full) {
    discard("it has reached delete_log_size");
  } else if (const int error = size == 0 ? 0 : base::write_at(file_.get(), size, fresh);
             error != 0) {
    discard("a write has failed: " + std::generic_category().message(error));
  } else if (size != 0) {
    std::uint64_t offset = size;
    for_each_packed(fresh, [&](std::string_view record) {
      index_.add(record, std::exchange(offset, offset + record.size()));
    });
  }
  if (!was_pending) {
    on_pending_();
  }
  return true;
}

void DeleteLog::inherit(const DeleteLog& other) {
  KVF_CHECK(&other != this);
  std::string records;
  {
    const Guard guard(other);
    records = read_log_at(other.file_.get(), kEmptyLogBytes, size_of_file(other.file_.get()));
  }
  const ParsedDeletes parsed = parse_deletes(records);
  if (other.loss() || parsed.size_bytes != records.size() ||
      (!records.empty() && parsed.records.front().kind == DeleteRecord::Kind::Flush)) {
    lose("the log of the server that it replaces was lost");
  } else {
    append(records, {.bytes_max = std::numeric_limits<std::uint64_t>::max()});
  }
}

base::Result<void> DeleteLog::refresh() {
  const bool must_sync = needs_sync_.exchange(false) && file_.is_set();
  // follow_path() deals with a directory that was removed.
  if (const int error = must_sync ? sync_log_file(file_.get(), path_) : 0;
      error != 0 && error != ENOENT) {
    lose("a sync has failed: " + std::generic_category().message(error));
  }
  base::Result<void> followed = is_claimed_ ? base::Result<void>() : follow_path();
  if (!file_.is_set()) {
    return followed;
  }
  const Guard guard(*this);
  const bool is_shared = has_other_users(file_.get());
  inspect();
  is_shared_ = is_shared;
  return followed;
}

/// Moves to a new file if the open one was removed or replaced.
base::Result<void> DeleteLog::follow_path() {
  struct stat named{};
  struct stat opened{};
  if (stat(path_.c_str(), &named) == 0 && fstat(file_.get(), &opened) == 0 &&
      named.st_ino == opened.st_ino && named.st_dev == opened.st_dev) {
    return {};
  }
  base::Result<base::Fd> file = open_log_file(path_);
  if (!file) {
    return file.error();
  }
  const std::scoped_lock threads(mutex_);
  const bool had_records =
      file_.is_set() ? !loss_ && size_of_file(file_.get()) > kEmptyLogBytes : counts_.missed != 0;
  if (!file_.is_set()) {
    file_ = std::move(file).value();
  } else if (dup3(file->get(), file_.get(), O_CLOEXEC) < 0) {
    return log_file_error("open", path_, errno);
  }
  is_loss_unrecorded_ = false;
  if (had_records) {
    discard("it was removed before its replay");
  }
  return {};
}

std::optional<std::string> DeleteLog::loss() const {
  const std::scoped_lock threads(mutex_);
  return loss_;
}

void DeleteLog::lose(std::string reason) {
  const Guard guard(*this);
  discard(std::move(reason));
}

bool DeleteLog::claim() {
  const Guard guard(*this);
  if (is_claimed_ || !set_lock(file_.get(), LockByte::Replay, F_WRLCK)) {
    return false;
  }
  is_claimed_ = true;
  inspect();
  return true;
}

void DeleteLog::release() {
  KVF_CHECK(is_claimed_);
  const std::scoped_lock threads(mutex_);
  read_to_ = 0;  // The next replay starts at the beginning.
  is_claimed_ = false;
  set_lock(file_.get(), LockByte::Replay, F_UNLCK);
}

base::Result<void> DeleteLog::restart() {
  KVF_CHECK(is_claimed_);
  std::string bytes(kDeleteLogHeader);
  pack_delete({.kind = DeleteRecord::Kind::Flush}, bytes);
  const Guard guard(*this);
  int error = truncate(0);
  if (error == 0) {
    error = base::write_at(file_.get(), 0, bytes);
  }
  if (error != 0) {
    return log_file_error("write", path_, error);
  }
  is_loss_unrecorded_ = false;
  needs_sync_ = true;
  inspect();
  return {};
}

std::optional<std::string> DeleteLog::read(std::uint64_t confirmed, std::size_t bytes_max) {
  KVF_CHECK(is_claimed_);
  const std::uint64_t offset = kEmptyLogBytes + confirmed;
  const Guard guard(*this);
  const std::uint64_t size = inspect();
  if (size == offset && truncate(kEmptyLogBytes) == 0) {
    is_pending_ = false;
    needs_sync_ = true;
    return std::string();
  }
  std::string bytes = size > offset ? read_log_at(file_.get(), offset, bytes_max) : std::string();
  if (bytes.empty()) {
    discard("it cannot be read or emptied");
    return std::nullopt;
  }
  read_to_ = std::max(read_to_, offset + bytes.size());
  return bytes;
}

void DeleteLog::count_replayed(std::size_t count) {
  const std::scoped_lock threads(mutex_);
  counts_.replayed += count;
}

DeleteStats DeleteLog::figures() const {
  const std::scoped_lock threads(mutex_);
  DeleteStats figures = counts_;
  figures.bytes = std::max(size_of_file(file_.get()), kEmptyLogBytes) - kEmptyLogBytes;
  figures.is_pending = is_pending();
  return figures;
}

}  // namespace kvferry::backend

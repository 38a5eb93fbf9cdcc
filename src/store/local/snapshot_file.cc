#include "store/local/snapshot_file.h"

#include <cerrno>
#include <cstdio>
#include <fcntl.h>
#include <string_view>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>
#include <vector>

#include "core/base/fd.h"
#include "core/base/file.h"
#include "store/cache/snapshot_reader.h"
#include "store/cache/snapshot_saver.h"
#include "store/flash/log.h"

namespace kvferry::local {
namespace {

/// The file is read in pieces of this size.
constexpr std::size_t kSnapshotReadBytes = std::size_t{256} * 1024;
/// Only the owner may read and write the file, because it contains the cached values.
constexpr mode_t kFileMode = 0600;
/// A writer checks whether it must stop after this many buckets of the store, or this many bytes.
constexpr std::size_t kStepsPerQuestion = 256;
constexpr std::uint64_t kBytesPerQuestion = std::uint64_t{1} << 20;

constexpr const char* kReadSuffix = ".read";
constexpr const char* kUnreadSuffix = ".unread";

base::Error error_of(const std::string& path, std::string_view what, int error_number) {
  return base::Error::from_errno("snapshot " + path + ": " + std::string(what), error_number);
}

base::Error stopped(const std::string& path, SnapshotStop stop, std::string_view doing) {
  const std::string subject = "snapshot " + path + ": ";
  return stop == SnapshotStop::TimeIsOver
             ? base::Error(base::ErrorCode::TimedOut,
                           subject + std::string(doing) + " took longer than snapshot_timeout")
             : base::Error(base::ErrorCode::Refused,
                           subject + "interrupted by a signal while " + std::string(doing));
}

/// Deletes one retired snapshot of `path` if `error_number` says that the disk is full. Returns
/// true if that has made room.
bool make_room(const std::string& path, int error_number) {
  return (error_number == ENOSPC || error_number == EDQUOT) &&
         (unlink((path + kReadSuffix).c_str()) == 0 || unlink((path + kUnreadSuffix).c_str()) == 0);
}

/// Writes the bytes of the snapshot `path` to a file.
class FileSink final : public store::SnapshotSink {
 public:
  FileSink(std::string path, int descriptor) : path_(std::move(path)), descriptor_(descriptor) {}

  bool write(std::string_view bytes) override {
    if (error_number_ != 0) {
      return false;
    }
    do {
      error_number_ = base::write_at(descriptor_, bytes_, bytes);
    } while (make_room(path_, error_number_));
    bytes_ += error_number_ == 0 ? bytes.size() : 0;
    return error_number_ == 0;
  }

  int error_number() const { return error_number_; }
  std::uint64_t bytes() const { return bytes_; }

 private:
  std::string path_;
  int descriptor_;
  int error_number_ = 0;
  std::uint64_t bytes_ = 0;
};

int open_new(const std::string& path) {
  static_cast<void>(unlink(path.c_str()));  // A killed writer may have left the file.
  return open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, kFileMode);
}

base::Result<SnapshotWritten> fill(const std::string& snapshot, base::Fd& file, store::Store& store,
                                   base::Instant now, const AskSnapshotStop& ask) {
  const std::string path = snapshot + ".new";
  FileSink sink(snapshot, file.get());
  store::SnapshotSaver saver(store, sink, now);
  std::uint64_t asked_at = 0;
  for (std::size_t steps = 1; saver.step(); ++steps) {
    if (steps % kStepsPerQuestion != 0 && sink.bytes() - asked_at < kBytesPerQuestion) {
      continue;
    }
    asked_at = sink.bytes();
    if (const SnapshotStop stop = ask(); stop != SnapshotStop::GoOn) {
      return stopped(path, stop, "writing");
    }
  }
  if (saver.has_failed()) {
    return error_of(path, "cannot be written after byte " + std::to_string(sink.bytes()),
                    sink.error_number());
  }
  if (fsync(file.get()) != 0) {
    return error_of(path, "cannot be written", errno);
  }
  if (close(file.release()) != 0) {
    return error_of(path, "cannot be written", errno);
  }
  return SnapshotWritten{.items = saver.items(), .bytes = sink.bytes()};
}

/// Returns whether the file has bytes, all of which are zero.
bool is_only_allocated(const std::string& path) {
  const base::Fd file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  std::string bytes;
  for (std::uint64_t at = 0;; at += bytes.size()) {
    const int error_number = base::read_at(file.get(), at, kSnapshotReadBytes, bytes);
    if (error_number != 0 || bytes.empty()) {
      return error_number == 0 && at != 0;
    }
    if (bytes.find_first_not_of('\0') != std::string::npos) {
      return false;
    }
  }
}

/// Returns the size of the snapshot, or nothing if `ask` has stopped the load.
base::Result<std::optional<std::uint64_t>> read_all(const std::string& path, const base::Fd& file,
                                                    store::SnapshotLoader& loader,
                                                    const AskSnapshotStop& ask) {
  store::SnapshotReader reader(loader);
  const auto refuse = [&] {
    return base::Error(base::ErrorCode::InvalidInput, "snapshot " + path + ": byte " +
                                                          std::to_string(reader.error()->at) +
                                                          ": " + reader.error()->text);
  };
  std::vector<char> buffer(kSnapshotReadBytes);
  for (;;) {
    const ssize_t count = ::read(file.get(), buffer.data(), buffer.size());
    if (count < 0 && errno == EINTR) {
      continue;
    }
    if (count < 0) {
      return error_of(path, "cannot be read", errno);
    }
    if (count == 0) {
      break;
    }
    if (!reader.take({buffer.data(), static_cast<std::size_t>(count)})) {
      return refuse();
    }
    const SnapshotStop stop = ask();
    if (stop == SnapshotStop::IsUnwanted) {
      return stopped(path, stop, "reading");
    }
    if (stop == SnapshotStop::TimeIsOver) {
      return std::optional<std::uint64_t>();
    }
  }
  if (!reader.finish()) {
    return refuse();
  }
  return std::optional(reader.bytes());
}

}  // namespace

base::Result<std::optional<SnapshotRead>> read_snapshot(const std::string& path,
                                                        store::Store& store, base::Instant now,
                                                        const AskSnapshotStop& ask) {
  // Without O_NONBLOCK, open() would block if `path` is a named pipe.
  const base::Fd file(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (!file.is_set()) {
    if (errno == ENOENT) {
      return std::optional<SnapshotRead>();
    }
    return error_of(path, "cannot be opened", errno);
  }
  struct stat status{};
  if (fstat(file.get(), &status) != 0 || !S_ISREG(status.st_mode)) {
    return base::Error(base::ErrorCode::InvalidInput,
                       "snapshot " + path + ": is not a regular file");
  }
  store::SnapshotLoader loader(store, now);
  auto bytes = read_all(path, file, loader, ask);
  if (!bytes) {
    return std::move(bytes).error();
  }
  // Cut off the padding. The file is kept after the start, and would take the disk space that the
  // next allocation needs.
  if (const auto used = static_cast<off_t>(bytes->value_or(0));
      used != 0 && used < status.st_size) {
    [[maybe_unused]] const int result = truncate(path.c_str(), used);
  }
  return std::optional(SnapshotRead{.counts = loader.counts(),
                                    .written_at = loader.written_at(),
                                    .bytes = bytes->value_or(0),
                                    .is_whole = bytes->has_value()});
}

base::Result<void> retire_snapshot(const std::string& path, bool was_read) {
  struct stat status{};
  if (stat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) {
    return {};
  }
  if (!was_read && is_only_allocated(path) && unlink(path.c_str()) == 0) {
    return {};
  }
  const std::string retired = path + (was_read ? kReadSuffix : kUnreadSuffix);
  if (std::rename(path.c_str(), retired.c_str()) != 0) {
    return error_of(path, "cannot be renamed to " + retired, errno);
  }
  // Sync the rename, so that a power failure cannot bring back a snapshot that lacks later changes.
  // An error is ignored, because a failed start would leave the next one without the file.
  static_cast<void>(base::sync_parent_directory(path));
  return {};
}

bool has_snapshot(const std::string& path) {
  return access(path.c_str(), F_OK) == 0;
}

bool is_snapshot_being_written(const std::string& path) {
  return has_snapshot(path + ".new");
}

base::Result<SnapshotWritten> write_snapshot(const std::string& path, store::Store& store,
                                             base::Instant now, const AskSnapshotStop& ask) {
  const std::string fresh = path + ".new";
  base::Fd file(open_new(fresh));
  if (!file.is_set()) {
    return error_of(fresh, "cannot be created", errno);
  }
  auto written = fill(path, file, store, now, ask);
  if (written && std::rename(fresh.c_str(), path.c_str()) != 0) {
    written = error_of(fresh, "cannot be renamed to " + path, errno);
  }
  if (!written) {
    static_cast<void>(unlink(fresh.c_str()));
    return written;
  }
  if (const int error_number = base::sync_parent_directory(path); error_number != 0) {
    return error_of(path, "its directory cannot be synchronised", error_number);
  }
  // Syncing the flash log may be slow, so it comes last, where a kill cannot lose the snapshot.
  if (flash::Log* const log = store.config().flash; log != nullptr) {
    log->sync();
  }
  return written;
}

base::Result<void> check_snapshot_place(const std::string& path) {
  struct stat status{};
  if (path.ends_with('/') || (stat(path.c_str(), &status) == 0 && S_ISDIR(status.st_mode))) {
    return base::Error(base::ErrorCode::InvalidInput, "snapshot " + path + ": is a directory");
  }
  const std::string fresh = path + ".new";
  const base::Fd file(open_new(fresh));
  if (!file.is_set()) {
    return error_of(fresh, "cannot be created", errno);
  }
  static_cast<void>(unlink(fresh.c_str()));
  return {};
}

}  // namespace kvferry::local

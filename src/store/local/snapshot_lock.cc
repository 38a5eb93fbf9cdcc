#include "store/local/snapshot_lock.h"

#include <cerrno>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/file.h"

namespace kvferry::local {
namespace {

/// The file is empty, and a later process of another user must be able to lock it.
constexpr mode_t kLockFileMode = 0644;
constexpr const char* kLockFileSuffix = ".lock";

bool is_still_named(int descriptor, const std::string& file) {
  struct stat opened{};
  struct stat named{};
  return fstat(descriptor, &opened) == 0 && stat(file.c_str(), &named) == 0 &&
         opened.st_dev == named.st_dev && opened.st_ino == named.st_ino;
}

}  // namespace

base::Result<std::unique_ptr<SnapshotLock>> SnapshotLock::try_take(const std::string& path) {
  std::string file = path + kLockFileSuffix;
  const int descriptor =
      open(file.c_str(), O_RDONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, kLockFileMode);
  if (descriptor < 0) {
    return base::Error::from_errno("snapshot " + file + ": cannot be created", errno);
  }
  // On a file system without locks the process continues unprotected. A file that is no longer at
  // its path was removed by a holder that has just exited.
  const bool is_held = base::try_lock(descriptor) == EWOULDBLOCK;
  if (is_held || !is_still_named(descriptor, file)) {
    close(descriptor);
    return std::unique_ptr<SnapshotLock>();
  }
  return std::unique_ptr<SnapshotLock>(new SnapshotLock(std::move(file), descriptor));
}

std::unique_ptr<SnapshotLock> SnapshotLock::adopt(const std::string& path, int descriptor) {
  return std::unique_ptr<SnapshotLock>(new SnapshotLock(path + kLockFileSuffix, descriptor));
}

SnapshotLock::~SnapshotLock() {
  if (is_still_named(descriptor_, file_)) {
    static_cast<void>(unlink(file_.c_str()));
  }
  close(descriptor_);
}

}  // namespace kvferry::local

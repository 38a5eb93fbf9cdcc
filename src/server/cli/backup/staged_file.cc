#include "server/cli/backup/staged_file.h"

#include <cerrno>
#include <fcntl.h>
#include <random>
#include <sys/stat.h>
#include <tuple>
#include <unistd.h>
#include <utility>

#include "core/base/fd.h"
#include "core/base/file.h"

namespace kvferry::cli {

void FileCloser::operator()(std::FILE* file) const noexcept {
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): FilePtr is the owner
  std::ignore = std::fclose(file);
}

StagedFile::StagedFile(std::string path)
    : path_(std::move(path)),
      partial_path_(path_ + ".partial-" + std::to_string(std::random_device()())) {}

StagedFile::~StagedFile() {
  if (has_partial_name_) {
    unlink(partial_path_.c_str());
  }
}

base::Result<std::FILE*> StagedFile::open() {
  constexpr mode_t kOwnerOnly = S_IRUSR | S_IWUSR;
  struct stat existing{};
  if (lstat(path_.c_str(), &existing) == 0 && !S_ISREG(existing.st_mode)) {
    return base::Error(base::ErrorCode::InvalidInput,
                       path_ + " is not a regular file; give the name of a file to write");
  }
  const std::string folder = path_.substr(0, path_.rfind('/') + 1) + ".";
  base::Fd fd(::open(folder.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, kOwnerOnly));
  if (!fd.is_set()) {
    fd = base::Fd(::open(partial_path_.c_str(), O_CREAT | O_EXCL | O_RDWR | O_CLOEXEC, kOwnerOnly));
    has_partial_name_ = fd.is_set();
  }
  file_.reset(fd.is_set() ? fdopen(fd.get(), "w+") : nullptr);
  if (file_ == nullptr) {
    return base::Error::from_errno("cannot create " + path_, errno);
  }
  fd.release();
  return file_.get();
}

base::Result<void> StagedFile::publish() {
  const int fd = fileno(file_.get());
  if (fsync(fd) != 0) {
    return base::Error::from_errno("cannot write " + path_, errno);
  }
  const std::string unnamed = "/proc/self/fd/" + std::to_string(fd);
  has_partial_name_ = has_partial_name_ || linkat(AT_FDCWD, unnamed.c_str(), AT_FDCWD,
                                                  partial_path_.c_str(), AT_SYMLINK_FOLLOW) == 0;
  if (!has_partial_name_ || std::rename(partial_path_.c_str(), path_.c_str()) != 0) {
    return base::Error::from_errno("cannot create " + path_, errno);
  }
  has_partial_name_ = false;
  if (const int error = base::sync_parent_directory(path_); error != 0) {
    return base::Error::from_errno("cannot sync the directory of " + path_, error);
  }
  return {};
}

}  // namespace kvferry::cli

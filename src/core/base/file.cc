#include "core/base/file.h"

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdio>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/fd.h"

namespace kvferry::base {

int read_at(int fd, std::uint64_t offset, std::size_t bytes_max, std::string& bytes) {
  bytes.resize(bytes_max);
  for (std::size_t filled = 0; filled < bytes_max;) {
    const ssize_t count =
        ::pread(fd, &bytes[filled], bytes_max - filled, static_cast<off_t>(offset + filled));
    if (count > 0) {
      filled += static_cast<std::size_t>(count);
    } else if (const int error_number = count == 0 ? 0 : errno; error_number != EINTR) {
      bytes.resize(filled);
      return error_number;
    }
  }
  return 0;
}

int write_at(int fd, std::uint64_t offset, std::string_view bytes) noexcept {
  if (rlimit limit{};
      getrlimit(RLIMIT_FSIZE, &limit) == 0 && offset + bytes.size() > limit.rlim_cur) {
    return EFBIG;
  }
  while (!bytes.empty()) {
    const ssize_t count = ::pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (count > 0) {
      offset += static_cast<std::uint64_t>(count);
      bytes.remove_prefix(static_cast<std::size_t>(count));
    } else if (count == 0 || errno != EINTR) {
      return count == 0 ? EIO : errno;
    }
  }
  return 0;
}

int try_lock(int fd) noexcept {
  return ::flock(fd, LOCK_EX | LOCK_NB) == 0 ? 0 : errno;
}

int sync_parent_directory(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  const std::string parent =
      slash == std::string::npos ? "." : path.substr(0, std::max<std::size_t>(slash, 1));
  const Fd directory(::open(parent.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  const int error_number = directory.is_set() && ::fsync(directory.get()) == 0 ? 0 : errno;
  return error_number == EACCES || error_number == EINVAL ? 0 : error_number;
}

Result<void> replace_file(const std::string& path, std::string_view bytes) {
  constexpr mode_t kOwnerOnly = 0600;
  constexpr mode_t kPermissions = 0777;
  struct stat before{};
  const mode_t mode =
      ::stat(path.c_str(), &before) == 0 ? before.st_mode & kPermissions : kOwnerOnly;
  std::string fresh = path + ".XXXXXX";
  Fd file(::mkostemp(fresh.data(), O_CLOEXEC));
  if (!file.is_set()) {
    const int error_number = errno;
    return Error::from_errno("cannot write '" + fresh + "'", error_number);
  }
  int error_number = write_at(file.get(), 0, bytes);
  if (error_number == 0) {
    const bool is_renamed = ::fchmod(file.get(), mode) == 0 && ::fsync(file.get()) == 0 &&
                            ::close(file.release()) == 0 &&
                            std::rename(fresh.c_str(), path.c_str()) == 0;
    error_number = is_renamed ? sync_parent_directory(path) : errno;
  }
  if (error_number != 0) {
    static_cast<void>(::unlink(fresh.c_str()));
    return Error::from_errno("cannot write '" + path + "'", error_number);
  }
  return {};
}

}  // namespace kvferry::base

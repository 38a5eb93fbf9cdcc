#include "core/base/file_sync.h"

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <fcntl.h>
#include <unistd.h>

#include "core/base/fd.h"

namespace kvferry::base {

int sync_parent_directory(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  const std::string parent =
      slash == std::string::npos ? "." : path.substr(0, std::max<std::size_t>(slash, 1));
  const Fd directory(::open(parent.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  const int error_number = directory.is_set() && ::fsync(directory.get()) == 0 ? 0 : errno;
  return error_number == EACCES || error_number == EINVAL ? 0 : error_number;
}

}  // namespace kvferry::base

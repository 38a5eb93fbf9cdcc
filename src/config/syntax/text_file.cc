#include "config/syntax/text_file.h"

#include <cerrno>
#include <cstdio>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/file_sync.h"

namespace kvferry::config {

base::Result<void> write_text_file(const std::string& path, std::string_view text) {
  constexpr mode_t kOwnerOnly = 0600;
  constexpr mode_t kPermissions = 0777;
  struct stat before{};
  const mode_t mode =
      ::stat(path.c_str(), &before) == 0 ? before.st_mode & kPermissions : kOwnerOnly;
  std::string fresh = path + ".XXXXXX";
  const int descriptor = ::mkstemp(fresh.data());
  if (descriptor < 0) {
    return base::Error::from_errno(fmt::format("cannot write '{}'", fresh), errno);
  }
  const bool is_written =
      ::write(descriptor, text.data(), text.size()) == static_cast<ssize_t>(text.size()) &&
      ::fchmod(descriptor, mode) == 0 && ::fsync(descriptor) == 0;
  int error_number = is_written ? 0 : errno;
  if (::close(descriptor) != 0 && error_number == 0) {
    error_number = errno;
  }
  if (error_number == 0 && std::rename(fresh.c_str(), path.c_str()) != 0) {
    error_number = errno;
  }
  if (error_number == 0) {
    error_number = base::sync_parent_directory(path);
  }
  if (error_number != 0) {
    static_cast<void>(::unlink(fresh.c_str()));
    return base::Error::from_errno(fmt::format("cannot write '{}'", path), error_number);
  }
  return {};
}

}  // namespace kvferry::config

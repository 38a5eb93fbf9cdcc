#include "core/base/whole_file.h"

#include <cerrno>
#include <fcntl.h>
#include <fmt/format.h>
#include <map>
#include <mutex>
#include <optional>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/fd.h"

namespace kvferry::base {
namespace {

constexpr std::size_t kFileBlockBytes = 16 << 10;

/// Keeps the last content of each path that is not a regular file. Pipes belong to the process, so
/// all its servers share this.
class PipeContents {
 public:
  static PipeContents& of_process() {
    static PipeContents contents;
    return contents;
  }

  std::optional<std::string> find(const std::string& path) {
    const std::lock_guard lock(mutex_);
    const auto found = by_path_.find(path);
    return found == by_path_.end() ? std::nullopt : std::optional(found->second);
  }

  void keep(const std::string& path, const std::string& bytes) {
    const std::lock_guard lock(mutex_);
    by_path_[path] = bytes;
  }

 private:
  std::mutex mutex_;
  std::map<std::string, std::string> by_path_;
};

Error unreadable_file(const std::string& path, int error) {
  return Error::from_errno(fmt::format("cannot read '{}'", path), error);
}

bool awaits_pipe_in_vain(const Fd& file) {
  pollfd entry{.fd = file.get(), .events = POLLIN, .revents = 0};
  return ::poll(&entry, 1, static_cast<int>(kPipeRefillWait.count())) == 0;
}

Result<std::string> read_until_end(const std::string& path, int flags, std::size_t bytes_max) {
  const Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | flags));
  if (!file.is_set()) {
    return unreadable_file(path, errno);
  }
  std::string bytes;
  std::string block(kFileBlockBytes, '\0');
  while (bytes.size() <= bytes_max) {
    const ssize_t size = ::read(file.get(), block.data(), block.size());
    if (size == 0) {
      return bytes;
    }
    if (size > 0) {
      bytes.append(block, 0, static_cast<std::size_t>(size));
    } else if (errno != EAGAIN && errno != EINTR) {
      return unreadable_file(path, errno);
    } else if (errno == EAGAIN && awaits_pipe_in_vain(file)) {
      return Error(
          ErrorCode::TimedOut,
          fmt::format("cannot read '{}': the writer of this pipe has not closed it", path));
    }
  }
  return Error(ErrorCode::InvalidInput,
               fmt::format("cannot read '{}': the file is larger than {} bytes", path, bytes_max));
}

}  // namespace

Result<std::string> read_whole_file(const std::string& path, std::size_t bytes_max) {
  struct stat status{};
  if (::stat(path.c_str(), &status) != 0 || S_ISREG(status.st_mode)) {
    return read_until_end(path, 0, bytes_max);
  }
  PipeContents& contents = PipeContents::of_process();
  const std::optional<std::string> earlier = contents.find(path);
  if (earlier && !S_ISFIFO(status.st_mode)) {
    return *earlier;  // Reading a terminal again would wait for its user.
  }
  Result<std::string> bytes = read_until_end(path, earlier ? O_NONBLOCK : 0, bytes_max);
  if (bytes && bytes->empty() && earlier) {
    return *earlier;
  }
  if (bytes) {
    contents.keep(path, *bytes);
  }
  return bytes;
}

}  // namespace kvferry::base

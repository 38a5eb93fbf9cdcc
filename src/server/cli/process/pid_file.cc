#include "server/cli/process/pid_file.h"

#include <cerrno>
#include <fcntl.h>
#include <filesystem>
#include <fstream>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>

#include "core/base/result.h"
#include "core/net/socket.h"

namespace kvferry::cli {
namespace {

constexpr mode_t kPidFileMode = 0644;

}  // namespace

void reserve_pid_file(const std::string& path, uid_t owner) {
  const std::filesystem::path whole(path);
  const net::Fd folder(open(whole.has_parent_path() ? whole.parent_path().c_str() : ".",
                            O_PATH | O_DIRECTORY | O_CLOEXEC));
  struct stat status{};
  if (path.empty() || folder.get() < 0 || fstat(folder.get(), &status) != 0 || status.st_uid != 0) {
    return;
  }
  // Links are refused, so that root cannot be tricked into changing the owner of another file.
  const net::Fd file(openat(folder.get(), whole.filename().c_str(),
                            O_WRONLY | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC,
                            kPidFileMode));
  if (file.get() >= 0 && fstat(file.get(), &status) == 0 && S_ISREG(status.st_mode) &&
      status.st_nlink == 1) {
    [[maybe_unused]] const int changed = fchown(file.get(), owner, status.st_gid);
  }
}

PidFile::PidFile(std::string path) : path_(std::move(path)) {
  write_id(getpid());
}

PidFile::~PidFile() {
  pid_t owner = 0;
  if (!path_.empty() && (std::ifstream(path_) >> owner) && owner == getpid() &&
      unlink(path_.c_str()) != 0) {
    [[maybe_unused]] const int emptied = truncate(path_.c_str(), 0);
  }
}

void PidFile::hand_over(pid_t successor) {
  // A process in another PID namespace has the id 0 here, and `kill 0` signals the caller's group.
  if (successor > 0) {
    write_id(successor);
  }
  path_.clear();
}

/// The old content is cut off after the write, so that a reader never finds the file empty.
void PidFile::write_id(pid_t pid) {
  if (path_.empty()) {
    return;
  }
  const std::string text = std::to_string(pid) + "\n";
  const net::Fd file(open(path_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, kPidFileMode));
  if (!file.is_set() || write(file.get(), text.data(), text.size()) != std::ssize(text)) {
    problem_ = base::Error::from_errno(path_, errno).text();
    return;
  }
  [[maybe_unused]] const int cut = ftruncate(file.get(), std::ssize(text));
}

}  // namespace kvferry::cli

#include "cli/process/daemon.h"

#include <array>
#include <cerrno>
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

namespace kvferry::cli {
namespace {

/// The child sends one byte when it has started. If it ends first, the pipe closes without one.
int await_start_of(pid_t child, int from_child) {
  char byte = 0;
  ssize_t count = 0;
  do {
    count = read(from_child, &byte, 1);
  } while (count < 0 && errno == EINTR);
  if (count == 1) {
    return 0;
  }
  int status = 0;
  const bool has_status = waitpid(child, &status, 0) == child && WIFEXITED(status);
  return has_status && WEXITSTATUS(status) != 0 ? WEXITSTATUS(status) : 1;
}

}  // namespace

void reserve_standard_streams() {
  net::Fd spare(open("/dev/null", O_RDWR));
  while (spare.is_set() && spare.get() <= STDERR_FILENO) {
    spare = net::Fd(dup(spare.release()));
  }
}

base::Result<std::optional<int>> Daemon::detach() {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) {
    return base::Error::from_errno("cannot run in the background", errno);
  }
  const net::Fd from_child(ends[0]);
  to_parent_ = net::Fd(ends[1]);
  const pid_t child = fork();
  if (child < 0) {
    return base::Error::from_errno("cannot run in the background", errno);
  }
  if (child == 0) {
    static_cast<void>(setsid());
    return std::optional<int>();
  }
  to_parent_.reset();
  return std::optional(await_start_of(child, from_child.get()));
}

void Daemon::report_started() {
  if (!to_parent_.is_set()) {
    return;
  }
  const net::Fd null(open("/dev/null", O_RDWR | O_CLOEXEC));
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (const int source = null.get(); source >= 0) {
      static_cast<void>(dup2(source, stream));
    }
  }
  // The server goes on even if the parent has been killed meanwhile.
  [[maybe_unused]] const ssize_t written = write(to_parent_.get(), "s", 1);
  to_parent_.reset();
}

}  // namespace kvferry::cli

#include "server/cli/process/daemon.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <fcntl.h>
#include <filesystem>
#include <sstream>
#include <string>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <system_error>
#include <thread>
#include <unistd.h>

#include "core/base/clock.h"
#include "server/cli/process/proc_file.h"

namespace kvferry::cli {
namespace {

constexpr base::Seconds kParentExitWaitMax{1};
constexpr base::Micros kParentExitPoll{100};
constexpr int kExitSignalBase = 128;  // A shell reports a fatal signal in this way.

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
  if (waitpid(child, &status, 0) != child) {
    return 1;
  }
  return WIFSIGNALED(status) ? kExitSignalBase + WTERMSIG(status)
                             : std::max(WEXITSTATUS(status), 1);
}

}  // namespace

void reserve_standard_streams() {
  net::Fd spare(open("/dev/null", O_RDWR));
  while (spare.is_set() && spare.get() <= STDERR_FILENO) {
    spare = net::Fd(dup(spare.release()));
  }
}

bool is_started_as_successor() {
  const std::string own = read_proc_file(getpid(), "cmdline");
  return !own.empty() && own == read_proc_file(getppid(), "cmdline");
}

bool is_started_with_files(pid_t pid, const std::vector<std::string>& paths) {
  const std::filesystem::path directory = "/proc/" + std::to_string(pid) + "/cwd";
  std::vector<std::filesystem::path> named;
  std::istringstream words(read_proc_file(pid, "cmdline"));
  for (std::string word; std::getline(words, word, '\0');) {
    // A value may be attached to its option, as in --conf-file=FILE and -cFILE.
    if (word.starts_with('-')) {
      word.erase(0, word.starts_with("--") ? word.find('=') + 1 : 2);
    }
    if (!word.empty()) {
      named.push_back(directory / word);
    }
  }
  return !paths.empty() && std::ranges::all_of(paths, [&](const std::string& path) {
    return std::ranges::any_of(named, [&](const std::filesystem::path& other) {
      std::error_code error;
      return std::filesystem::equivalent(path, other, error);
    });
  });
}

base::Result<std::optional<int>> Daemon::detach(Options options) {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) {
    return base::Error::from_errno("cannot run in the background", errno);
  }
  const net::Fd from_child(ends[0]);
  to_parent_ = net::Fd(ends[1]);
  parent_ = getpid();
  const pid_t child = fork();
  if (child < 0) {
    return base::Error::from_errno("cannot run in the background", errno);
  }
  if (child == 0) {
    if (options.is_background) {
      static_cast<void>(setsid());
    }
    if (options.is_successor) {
      static_cast<void>(prctl(PR_SET_PDEATHSIG, SIGKILL));
    }
    return std::optional<int>();
  }
  to_parent_.reset();
  return std::optional(await_start_of(child, from_child.get()));
}

void Daemon::release_parent() {
  if (!to_parent_.is_set()) {
    return;
  }
  static_cast<void>(prctl(PR_SET_PDEATHSIG, 0));
  // The server goes on even if the parent has been killed meanwhile.
  [[maybe_unused]] const ssize_t written = write(to_parent_.get(), "s", 1);
  to_parent_.reset();
  const base::SteadyTime deadline = std::chrono::steady_clock::now() + kParentExitWaitMax;
  while (getppid() == parent_ && std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(kParentExitPoll);
  }
}

void Daemon::report_started() {
  const net::Fd null(open("/dev/null", O_RDWR | O_CLOEXEC));
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (const int source = null.get(); source >= 0) {
      static_cast<void>(dup2(source, stream));
    }
  }
  release_parent();
}

}  // namespace kvferry::cli

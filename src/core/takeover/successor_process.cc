#include "core/takeover/successor_process.h"

#include <csignal>
#include <fcntl.h>
#include <filesystem>
#include <spawn.h>
#include <string_view>
#include <sys/auxv.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/base/check.h"

namespace kvferry::takeover {
namespace {

/// Returns the environment without WATCHDOG_PID, so that the service manager's watchdog also
/// applies to the successor, which has another process id.
std::vector<char*> successor_environment() {
  std::vector<char*> variables;
  for (char** variable = environ; *variable != nullptr; ++variable) {
    if (!std::string_view(*variable).starts_with("WATCHDOG_PID=")) {
      variables.push_back(*variable);
    }
  }
  variables.push_back(nullptr);
  return variables;
}

/// Lets the new process inherit only the three standard descriptors.
bool close_other_descriptors([[maybe_unused]] posix_spawn_file_actions_t& actions) {
#if defined(__GLIBC__) && __GLIBC_MINOR__ >= 34
  return posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1) == 0;
#else
  std::error_code error;
  for (std::filesystem::directory_iterator each("/proc/self/fd", error), end; each != end;
       each.increment(error)) {
    if (const int descriptor = std::stoi(each->path().filename()); descriptor > STDERR_FILENO) {
      static_cast<void>(fcntl(descriptor, F_SETFD, FD_CLOEXEC));
    }
  }
  return true;
#endif
}

/// Returns 0 or an errno value.
int spawn(pid_t& pid, const std::string& path, const std::vector<char*>& arguments) {
  posix_spawn_file_actions_t actions{};
  posix_spawnattr_t attributes{};
  sigset_t unblocked{};
  KVF_CHECK(sigemptyset(&unblocked) == 0 && posix_spawn_file_actions_init(&actions) == 0 &&
            close_other_descriptors(actions) && posix_spawnattr_init(&attributes) == 0 &&
            posix_spawnattr_setsigmask(&attributes, &unblocked) == 0 &&
            posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK) == 0);
  const int error_number = posix_spawn(&pid, path.c_str(), &actions, &attributes, arguments.data(),
                                       successor_environment().data());
  KVF_CHECK(posix_spawnattr_destroy(&attributes) == 0 &&
            posix_spawn_file_actions_destroy(&actions) == 0);
  return error_number;
}

}  // namespace

SuccessorCommand own_command(int argc, const char* const* argv) {
  // NOLINTNEXTLINE(performance-no-int-to-ptr): the kernel passes this address as a number
  const auto* const path = reinterpret_cast<const char*>(getauxval(AT_EXECFN));
  return {.path = path == nullptr ? "" : path, .arguments = {argv, argv + argc}};
}

base::Result<void> SuccessorProcess::start(const SuccessorCommand& command) {
  KVF_CHECK(!is_running());
  if (command.path.empty()) {
    return base::Error(base::ErrorCode::Unsupported,
                       "the path of this program is unknown; start the new process yourself");
  }
  if (!command.obstacle.empty()) {
    return base::Error(base::ErrorCode::Unsupported, command.obstacle);
  }
  std::vector<std::string> words = command.arguments;
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) {
    arguments.push_back(word.data());
  }
  arguments.push_back(nullptr);
  pid_t pid = 0;
  if (const int error_number = spawn(pid, command.path, arguments); error_number != 0) {
    return base::Error::from_errno("cannot execute " + command.path, error_number);
  }
  pid_ = pid;
  return {};
}

std::optional<std::string> SuccessorProcess::reap() {
  int status = 0;
  const pid_t reaped = is_running() ? waitpid(pid_, &status, WNOHANG) : 0;
  if (reaped == 0) {
    return std::nullopt;
  }
  pid_ = 0;
  if (reaped < 0) {
    return "has ended";  // SIGCHLD is ignored, so the kernel kept no status.
  }
  return WIFEXITED(status) ? "exited with status " + std::to_string(WEXITSTATUS(status))
                           : "was ended by signal " + std::to_string(WTERMSIG(status));
}

void SuccessorProcess::kill() const {
  if (is_running()) {
    static_cast<void>(::kill(pid_, SIGKILL));
  }
}

}  // namespace kvferry::takeover

#include "core/base/child_process.h"

#include <algorithm>
#include <csignal>
#include <fcntl.h>
#include <filesystem>
#include <spawn.h>
#include <string_view>
#include <sys/wait.h>
#include <unistd.h>

#include "core/base/check.h"

namespace kvferry::base {
namespace {

/// Returns the environment without WATCHDOG_PID, so that the service manager's watchdog also
/// applies to a successor, which has another process id.
std::vector<char*> child_environment(std::vector<std::string>& overrides) {
  std::vector<char*> variables;
  variables.reserve(overrides.size());
  for (std::string& setting : overrides) {
    variables.push_back(setting.data());  // getenv() returns the first of two equal names.
  }
  for (char** variable = environ; *variable != nullptr; ++variable) {
    if (!std::string_view(*variable).starts_with("WATCHDOG_PID=")) {
      variables.push_back(*variable);
    }
  }
  variables.push_back(nullptr);
  return variables;
}

/// Lets the new process inherit only `descriptors` and the standard streams.
bool pass_descriptors(const std::vector<int>& descriptors, posix_spawn_file_actions_t& actions) {
  int count = 0;
  for (const int descriptor : descriptors) {
    if (posix_spawn_file_actions_adddup2(&actions, descriptor, count++) != 0) {
      return false;
    }
  }
  const int first_closed = std::max(count, STDERR_FILENO + 1);
#if defined(__GLIBC__) && __GLIBC_MINOR__ >= 34
  return posix_spawn_file_actions_addclosefrom_np(&actions, first_closed) == 0;
#else
  std::error_code error;
  for (std::filesystem::directory_iterator each("/proc/self/fd", error), end; each != end;
       each.increment(error)) {
    if (const int descriptor = std::stoi(each->path().filename()); descriptor >= first_closed) {
      static_cast<void>(fcntl(descriptor, F_SETFD, FD_CLOEXEC));
    }
  }
  return true;
#endif
}

}  // namespace

Result<pid_t> start_child(const ChildCommand& command) {
  std::vector<std::string> words = command.arguments;
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) {
    arguments.push_back(word.data());
  }
  arguments.push_back(nullptr);
  posix_spawn_file_actions_t actions{};
  posix_spawnattr_t attributes{};
  sigset_t unblocked{};
  const int flags = POSIX_SPAWN_SETSIGMASK | (command.has_own_session ? POSIX_SPAWN_SETSID : 0);
  KVF_CHECK(sigemptyset(&unblocked) == 0 && posix_spawn_file_actions_init(&actions) == 0 &&
            pass_descriptors(command.descriptors, actions) &&
            posix_spawnattr_init(&attributes) == 0 &&
            posix_spawnattr_setsigmask(&attributes, &unblocked) == 0 &&
            posix_spawnattr_setflags(&attributes, static_cast<short>(flags)) == 0);
  std::vector<std::string> overrides = command.environment;
  pid_t pid = 0;
  const int error_number = posix_spawn(&pid, command.path.c_str(), &actions, &attributes,
                                       arguments.data(), child_environment(overrides).data());
  KVF_CHECK(posix_spawnattr_destroy(&attributes) == 0 &&
            posix_spawn_file_actions_destroy(&actions) == 0);
  if (error_number != 0) {
    return Error::from_errno("cannot execute " + command.path, error_number);
  }
  return pid;
}

std::optional<std::string> reap_child(pid_t pid) {
  KVF_CHECK(pid > 0);
  int status = 0;
  const pid_t reaped = waitpid(pid, &status, WNOHANG);
  if (reaped == 0) {
    return std::nullopt;
  }
  if (reaped < 0) {
    return "has ended";  // SIGCHLD is ignored, so the kernel kept no status.
  }
  return WIFEXITED(status) ? "exited with status " + std::to_string(WEXITSTATUS(status))
                           : "was ended by signal " + std::to_string(WTERMSIG(status));
}

}  // namespace kvferry::base

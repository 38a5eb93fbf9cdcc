#include "core/takeover/successor_process.h"

#include <csignal>
#include <sys/auxv.h>

#include "core/base/check.h"
#include "core/base/child_process.h"

namespace kvferry::takeover {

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
  const auto child = base::start_child({.path = command.path, .arguments = command.arguments});
  if (!child) {
    return child.error();
  }
  pid_ = *child;
  return {};
}

std::optional<std::string> SuccessorProcess::reap() {
  std::optional<std::string> end = is_running() ? base::reap_child(pid_) : std::nullopt;
  if (end) {
    pid_ = 0;
  }
  return end;
}

void SuccessorProcess::kill() const {
  if (is_running()) {
    static_cast<void>(::kill(pid_, SIGKILL));
  }
}

}  // namespace kvferry::takeover

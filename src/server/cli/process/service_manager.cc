#include "server/cli/process/service_manager.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <sstream>
#include <string>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "config/syntax/scalar.h"
#include "core/net/socket.h"
#include "server/cli/process/proc_file.h"

namespace kvferry::cli {
namespace {

/// A send waits this long, because the manager's queue may be briefly full, and READY=1 is sent
/// only once.
constexpr timeval kNotifyTimeout{.tv_sec = 1, .tv_usec = 0};
/// A longer timeout counts as this one, which keeps the arithmetic of timers in range.
constexpr base::Micros kWatchdogTimeoutMax = base::Seconds(3600);
/// systemd waits this long for a start or a stop by default.
constexpr base::Seconds kManagerTimeoutDefault{90};
/// This covers the steps of a start or a stop that have no timeout of their own.
constexpr base::Seconds kManagerTimeoutMargin{30};
/// These programs, as /proc/PID/comm spells them, end their container when their child exits.
constexpr std::array<std::string_view, 5> kContainerInits = {
    "tini\n", "docker-init\n", "dumb-init\n", "catatonit\n", "podman-init\n"};

bool has_variable(const char* name) {
  return std::getenv(name) != nullptr;  // NOLINT(concurrency-mt-unsafe): never changed
}

/// An init also adopts orphans, but the kernel lists its own child first.
bool is_first_child_of_init() {
  const std::string children = read_proc_file(1, "task/1/children");
  return getppid() == 1 &&
         (children.empty() || children.starts_with(std::to_string(getpid()) + " "));
}

bool is_main_process_of_container() {
  return getpid() == 1 ||
         (std::ranges::find(kContainerInits, read_proc_file(1, "comm")) != kContainerInits.end() &&
          is_first_child_of_init());
}

std::optional<std::int64_t> number_in_variable(const char* name) {
  const char* const text = std::getenv(name);
  const config::WholeNumber number = config::parse_whole(text == nullptr ? "" : text);
  return number.state == config::WholeNumber::State::Good ? std::optional(number.value)
                                                          : std::nullopt;
}

}  // namespace

base::Result<void> notify_service_manager(std::string_view state) {
  const char* const variable = std::getenv("NOTIFY_SOCKET");
  const std::string_view path = variable == nullptr ? "" : variable;
  if (path.empty()) {
    return {};
  }
  const std::string place = "NOTIFY_SOCKET " + std::string(path);
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  if (path.size() >= sizeof(address.sun_path)) {
    return base::Error::from_errno(place, ENAMETOOLONG);
  }
  std::ranges::copy(path, static_cast<char*>(address.sun_path));
  if (path.front() == '@') {
    address.sun_path[0] = '\0';  // The name is in the abstract namespace.
  }
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
  const net::Fd fd(socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  if (fd.get() < 0 ||
      setsockopt(fd.get(), SOL_SOCKET, SO_SNDTIMEO, &kNotifyTimeout, sizeof(kNotifyTimeout)) != 0 ||
      sendto(fd.get(), state.data(), state.size(), MSG_NOSIGNAL,
             reinterpret_cast<const sockaddr*>(&address), size) < 0) {
    return base::Error::from_errno(place, errno);
  }
  return {};
}

std::optional<base::Micros> watchdog_timeout() {
  const std::int64_t micros = number_in_variable("WATCHDOG_USEC").value_or(0);
  if (micros <= 0 || number_in_variable("WATCHDOG_PID").value_or(getpid()) != getpid()) {
    return std::nullopt;
  }
  return std::min(base::Micros(micros), kWatchdogTimeoutMax);
}

void extend_manager_timeout(base::Millis needed) {
  if (needed > kManagerTimeoutDefault) {
    const base::Micros timeout = needed + kManagerTimeoutMargin;
    static_cast<void>(
        notify_service_manager("EXTEND_TIMEOUT_USEC=" + std::to_string(timeout.count())));
  }
}

bool is_in_own_unit(pid_t pid) {
  return !has_variable("NOTIFY_SOCKET") ||
         read_proc_file(pid, "cgroup") == read_proc_file(getpid(), "cgroup");
}

std::string find_upgrade_obstacle(bool has_pid_file) {
  if (is_main_process_of_container()) {
    return "kvferry is process 1 or the child of a container's init, and its exit would end the "
           "successor with the container; replace the container instead";
  }
  if (number_in_variable("SYSTEMD_EXEC_PID") == getpid() && !has_variable("NOTIFY_SOCKET") &&
      !(has_pid_file && has_variable("PIDFILE"))) {
    return "systemd would stop the service when this process exits; set Type=notify in the unit, "
           "and restart it";
  }
  return {};
}

bool is_in_private_tmp(const std::string& path) {
  std::istringstream mounts(read_proc_file(getpid(), "mountinfo"));
  for (std::string line; std::getline(mounts, line);) {
    std::string ignored;
    std::string source;
    std::string target;
    std::istringstream(line) >> ignored >> ignored >> ignored >> source >> target;
    if (source.find("/systemd-private-") != std::string::npos && path.starts_with(target + "/")) {
      return true;
    }
  }
  return false;
}

}  // namespace kvferry::cli

#include "cli/process/service_manager.h"

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "config/syntax/scalar.h"
#include "net/socket.h"

namespace kvferry::cli {
namespace {

/// The manager's queue may be full for a moment, and READY=1 is sent only once.
constexpr timeval kNotifyTimeout{.tv_sec = 1, .tv_usec = 0};
/// A longer timeout counts as this one, which keeps the arithmetic of timers in range.
constexpr base::Micros kWatchdogTimeoutMax = base::Seconds(3600);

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

}  // namespace kvferry::cli

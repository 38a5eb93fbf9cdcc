#include "server/cli/reload_command.h"

#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <cstring>
#include <fmt/format.h>
#include <optional>
#include <poll.h>
#include <random>
#include <string_view>
#include <sys/socket.h>
#include <sys/un.h>

#include "core/base/clock.h"
#include "core/base/fd.h"
#include "core/base/number_text.h"
#include "server/cli/subcommand.h"

namespace kvferry::cli {
namespace {

/// An outcome is the digit of one of these exit statuses, followed by the warnings or the error.
enum class ReloadStatus : char { Done = '0', Refused = '1', NoAnswer = '3', NeedsRestart = '4' };

constexpr base::Seconds kReloadWaitMax{60};
constexpr int kReloadPollMs = 100;
constexpr std::size_t kReloadOutcomeBytesMax = 16384;

constexpr std::string_view kReloadUsage =
    "usage: kvferry reload PID\n"
    "\n"
    "Makes that kvferry process reopen its log and reload its configuration, and waits for the\n"
    "outcome. Exit status: 0 reloaded, 1 refused, 2 usage error, 3 no answer, 4 refused because\n"
    "a changed setting needs a restart. It warns if keys have left a server that stays.\n";

struct OutcomeAddress {
  explicit OutcomeAddress(int number) {
    const std::string name = fmt::format("kvferry-reload-{}", number);
    address.sun_family = AF_UNIX;
    name.copy(&address.sun_path[1], name.size());
    size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name.size());
  }
  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&address); }

  sockaddr_un address{};
  socklen_t size = 0;
};

/// Any local process can send to the socket, so a datagram counts only if it comes from `pid`.
std::optional<std::string> receive_outcome(const base::Fd& socket, pid_t pid) {
  std::string text(kReloadOutcomeBytesMax, '\0');
  iovec part{.iov_base = text.data(), .iov_len = text.size()};
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(ucred))> control{};
  msghdr message{};
  message.msg_iov = &part;
  message.msg_iovlen = 1;
  message.msg_control = control.data();
  message.msg_controllen = control.size();
  const ssize_t size = recvmsg(socket.get(), &message, MSG_DONTWAIT);
  ucred sender{};
  if (const cmsghdr* const header = CMSG_FIRSTHDR(&message); size > 0 && header != nullptr) {
    std::memcpy(&sender, CMSG_DATA(header), sizeof(sender));
  }
  return sender.pid == pid ? std::optional(text.substr(0, static_cast<std::size_t>(size)))
                           : std::nullopt;
}

base::Result<std::string> ask_for_reload(pid_t pid) {
  std::random_device random;
  const int number = std::uniform_int_distribution<int>()(random);
  const OutcomeAddress address(number);
  const base::Fd socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  const int on = 1;
  if (!socket.is_set() || setsockopt(socket.get(), SOL_SOCKET, SO_PASSCRED, &on, sizeof(on)) != 0 ||
      bind(socket.get(), address.get(), address.size) != 0) {
    return base::Error::from_errno("cannot open a socket for the outcome", errno);
  }
  const std::string process = fmt::format("process {}", pid);
  if (sigqueue(pid, SIGHUP, sigval{.sival_int = number}) != 0) {
    return base::Error::from_errno("cannot signal " + process, errno);
  }
  const base::SteadyTime deadline = std::chrono::steady_clock::now() + kReloadWaitMax;
  while (std::chrono::steady_clock::now() < deadline) {
    pollfd watched{.fd = socket.get(), .events = POLLIN, .revents = 0};
    static_cast<void>(poll(&watched, 1, kReloadPollMs));
    if (std::optional<std::string> outcome = receive_outcome(socket, pid)) {
      return *std::move(outcome);
    }
    if (kill(pid, 0) != 0) {
      return base::Error(base::ErrorCode::NotFound, process + " has ended without an answer");
    }
  }
  return base::Error(base::ErrorCode::TimedOut,
                     process +
                         " has not answered, so see its log for the outcome; it must run this "
                         "version of kvferry, in this network namespace");
}

}  // namespace

int run_reload(const std::vector<std::string>& arguments) {
  const Subcommand command{"reload", std::string(kReloadUsage)};
  std::vector<std::string> operands;
  if (const std::optional<int> status = command.parse(arguments, operands)) {
    return *status;
  }
  pid_t pid = 0;
  if (operands.size() != 1 || !base::read_number(operands.front(), pid) || pid <= 0) {
    return command.refuse("give the process id of one running kvferry");
  }
  const base::Result<std::string> outcome = ask_for_reload(pid);
  const auto status =
      outcome ? static_cast<ReloadStatus>(outcome->front()) : ReloadStatus::NoAnswer;
  if (status == ReloadStatus::Done) {
    fmt::print(stderr, "{}", outcome->substr(1));
    fmt::print("reloaded: process {} runs with its present files\n", pid);
  } else {
    fmt::print(stderr, "kvferry reload: {}\n",
               outcome ? outcome->substr(1) : outcome.error().text());
  }
  return static_cast<char>(status) - '0';
}

void send_reload_outcome(int number, const base::Result<std::string>& outcome) {
  ReloadStatus status = ReloadStatus::Done;
  if (!outcome) {
    const bool needs_restart = outcome.error().code() == base::ErrorCode::Unsupported;
    status = needs_restart ? ReloadStatus::NeedsRestart : ReloadStatus::Refused;
  }
  const std::string text =
      static_cast<char>(status) +
      (outcome ? *outcome : outcome.error().text()).substr(0, kReloadOutcomeBytesMax - 1);
  const OutcomeAddress address(number);
  const base::Fd socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  // The command may have gone, and then nobody needs the outcome.
  static_cast<void>(sendto(socket.get(), text.data(), text.size(), MSG_DONTWAIT | MSG_NOSIGNAL,
                           address.get(), address.size));
}

}  // namespace kvferry::cli

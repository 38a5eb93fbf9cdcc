#include "server/cli/upgrade_command.h"

#include <chrono>
#include <fmt/format.h>
#include <string_view>

#include "core/takeover/channel.h"
#include "server/cli/subcommand.h"

namespace kvferry::cli {
namespace {

constexpr int kExitNotRunning = 3;
/// The running process limits each step itself. This limit applies if that process is suspended.
constexpr std::chrono::minutes kUpgradeWaitMax{10};

constexpr std::string_view kUpgradeUsage =
    "usage: kvferry upgrade SOCKET\n"
    "\n"
    "Replaces the process whose takeover_socket is SOCKET with the program that is now installed\n"
    "at its path, and waits until that serves. Clients stay connected.\n"
    "Exit status: 0 upgraded, 1 failed, 2 usage error, 3 no process listens on SOCKET.\n";

int report_failed_upgrade(const base::Error& error) {
  fmt::print(stderr, "kvferry upgrade: {}\n", error.text());
  return 1;
}

}  // namespace

int run_upgrade(const std::vector<std::string>& arguments) {
  const Subcommand command{"upgrade", std::string(kUpgradeUsage)};
  std::vector<std::string> sockets;
  if (const std::optional<int> status = command.parse(arguments, sockets)) {
    return *status;
  }
  if (sockets.size() != 1) {
    return command.refuse("give one socket");
  }
  auto channel = takeover::Channel::connect(sockets[0], kUpgradeWaitMax);
  if (!channel) {
    return report_failed_upgrade(channel.error());
  }
  if (!channel->is_open()) {
    fmt::print(stderr, "kvferry upgrade: no process listens on {}\n", sockets[0]);
    return kExitNotRunning;
  }
  if (const auto sent = channel->send(takeover::Upgrade{}); !sent) {
    return report_failed_upgrade(sent.error());
  }
  const auto serving = channel->expect<takeover::Serving>();
  if (!serving) {
    return report_failed_upgrade(serving.error());
  }
  fmt::print("upgraded: process {} serves\n", serving->body.pid);
  return 0;
}

}  // namespace kvferry::cli

#include "server/cli/upgrade_command.h"

#include <chrono>
#include <fmt/format.h>
#include <string_view>

#include "core/takeover/channel.h"
#include "server/cli/exit_status.h"

namespace kvferry::cli {
namespace {

constexpr int kExitNotRunning = 3;
/// The running process limits each step itself. This limit ends the wait for one that is stopped.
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
  if (arguments.size() != 1 || arguments[0].starts_with('-')) {
    const bool wants_help =
        arguments.size() == 1 && (arguments[0] == "--help" || arguments[0] == "-h");
    fmt::print(wants_help ? stdout : stderr, "{}", kUpgradeUsage);
    return wants_help ? 0 : kExitUsage;
  }
  auto channel = takeover::Channel::connect(arguments[0], kUpgradeWaitMax);
  if (!channel) {
    return report_failed_upgrade(channel.error());
  }
  if (!channel->is_open()) {
    fmt::print(stderr, "kvferry upgrade: no process listens on {}\n", arguments[0]);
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

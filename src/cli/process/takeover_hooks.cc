#include "cli/process/takeover_hooks.h"

#include <csignal>
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>
#include <string_view>

#include "cli/process/service_manager.h"

namespace kvferry::cli {
namespace {

bool variable_equals(const char* name, std::string_view expected) {
  const char* const value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): never changed
  return value != nullptr && value == expected;
}

/// Returns nothing if the process is hidden from this one.
std::string control_groups_of(const std::string& process) {
  std::ostringstream text;
  text << std::ifstream("/proc/" + process + "/cgroup").rdbuf();
  return text.str();
}

/// A service manager stops the unit when its main process is replaced by one outside the unit.
bool is_in_own_unit(pid_t pid) {
  return std::getenv("NOTIFY_SOCKET") == nullptr ||  // NOLINT(concurrency-mt-unsafe): never changed
         control_groups_of(std::to_string(pid)) == control_groups_of("self");
}

}  // namespace

// A notification socket that does not work was logged at the start.
void connect_takeover(runtime::TakeoverOptions& options, std::optional<PidFile>& pid_file) {
  options.accepts_successor = is_in_own_unit;
  options.on_replaced = [&pid_file](pid_t pid) {
    if (pid_file) {
      pid_file->leave();
    }
    [[maybe_unused]] const auto sent = notify_service_manager("MAINPID=" + std::to_string(pid));
  };
  if (watchdog_timeout()) {
    options.on_progress = [] {
      [[maybe_unused]] const auto sent = notify_service_manager("WATCHDOG=1");
    };
  }
  if (variable_equals("KVFERRY_TEST_HOOKS", "1")) {
    options.on_step_for_test = [](std::string_view step) {
      if (variable_equals("KVFERRY_TAKEOVER_STOP", step)) {
        static_cast<void>(std::raise(SIGSTOP));
      }
    };
  }
}

}  // namespace kvferry::cli

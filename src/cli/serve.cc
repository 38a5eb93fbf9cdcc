#include "cli/serve.h"

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <functional>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>

#include "cli/process/change_user.h"
#include "cli/process/daemon.h"
#include "cli/process/pid_file.h"
#include "cli/process/resource_limits.h"
#include "cli/process/service_manager.h"
#include "cli/process/signals.h"
#include "cli/process/standard_error.h"
#include "cli/process/watchdog.h"
#include "embed/program_hooks.h"
#include "runtime/takeover/takeover_context.h"

namespace kvferry::cli {
namespace {

void log_failed_start(base::Log& log, const base::Error& error) {
  log.write(base::LogLevel::Error, "app", "cannot start", {{"error", error.text()}});
}

base::Result<void> apply_run_as(const std::string& user, std::vector<std::string>& warnings) {
  if (auto changed = change_user(user); !changed) {
    return base::Error(changed.error().code(), "run_as: " + changed.error().text());
  }
  if (!user.empty() && !is_running_as(user)) {
    warnings.emplace_back("'run_as' has no effect, because kvferry was not started as root");
  }
  return {};
}

void report_ready(base::Log& log) {
  if (const auto sent = notify_service_manager("READY=1"); !sent) {
    log.write(base::LogLevel::Error, "app", "cannot notify the service manager",
              {{"error", sent.error().text()}});
  }
}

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

/// Lets an upgrade pass the pid file and the main PID to the successor. A notification socket that
/// does not work was logged at the start. With KVFERRY_TEST_HOOKS=1, a new process stops itself
/// with SIGSTOP after the step of the handover that KVFERRY_TAKEOVER_STOP names.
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

/// Holds what belongs to the process while a server runs in it.
class ServerProcess {
 public:
  ServerProcess(ServeOptions options, Daemon& daemon)
      : options_(std::move(options)), daemon_(daemon) {}

  /// Returns the exit status.
  int run() {
    runtime::ServerOptions& server = options_.server;
    server.clients_max = descriptors_for_clients(raise_descriptor_limit());
    server.diagnostics = [this](std::string_view text) { return errors_.write(text); };
    server.is_interrupted = Signals::is_termination_pending;
    server.on_loaded = [this](const config::Model& model) {
      return apply_run_as(model.process.run_as, options_.warnings);
    };
    // report_ready() has already logged a socket that does not work.
    server.on_stopping = [] { static_cast<void>(notify_service_manager("STOPPING=1")); };
    connect_takeover(server.takeover, pid_file_);
    embed::ProgramHooks hooks{.on_opened = std::bind_front(&ServerProcess::on_opened, this),
                              .on_started = std::bind_front(&ServerProcess::on_started, this),
                              .on_failed = std::bind_front(&ServerProcess::on_failed, this),
                              .on_closing = std::bind_front(&ServerProcess::on_closing, this)};
    return embed::create_program_server(std::move(server), std::move(hooks))->run() ? 0 : 1;
  }

 private:
  base::Result<void> on_opened(runtime::Server& server) {
    auto signals = Signals::watch(server);
    if (!signals) {
      return std::move(signals).error();
    }
    signals_ = std::move(signals).value();
    for (const std::string& warning : options_.warnings) {
      server.log().write(base::LogLevel::Warning, "app", warning);
    }
    return {};
  }

  void on_started(runtime::Server& server) {
    const PidFile& pid_file = pid_file_.emplace(options_.pid_file);
    if (!pid_file.problem().empty()) {
      server.log().write(base::LogLevel::Error, "app", "cannot write the pid file",
                         {{"error", pid_file.problem()}});
    }
    if (options_.on_started) {
      options_.on_started(server);
    }
    if (options_.is_daemon) {
      server.log().flush();
      errors_.flush();
      daemon_.report_started();
    }
    watchdog_.emplace(server);
    report_ready(server.log());
  }

  void on_failed(const runtime::Server* server, const base::Error& error) {
    if (server == nullptr) {
      if (const auto log = base::Log::open({.file = options_.log_file})) {
        log_failed_start(**log, error);
      }
    } else if (const base::LogOptions& log = server->config().process.log;
               !log.file.empty() || log.format != base::LogFormat::Text) {
      // A log that is text on standard error would only repeat the message.
      log_failed_start(server->log(), error);
      server->log().flush();
    }
    errors_.write("kvferry: " + error.text() + "\n");
  }

  void on_closing() {
    watchdog_.reset();
    signals_.reset();
  }

  ServeOptions options_;
  Daemon& daemon_;
  StandardError errors_;
  std::optional<PidFile> pid_file_;
  std::unique_ptr<Signals> signals_;
  std::optional<Watchdog> watchdog_;
};

}  // namespace

int serve(ServeOptions options) {
  reserve_standard_streams();
  Daemon daemon;
  if (options.is_daemon) {
    const auto detached = daemon.detach();
    if (!detached) {
      return fail_start(detached.error().text());
    }
    if (const std::optional<int> parent_status = *detached) {
      return *parent_status;
    }
  }
  Signals::disarm();
  return ServerProcess(std::move(options), daemon).run();
}

int fail_start(const std::string& reason) {
  static_cast<void>(std::fprintf(stderr, "kvferry: %s\n", reason.c_str()));
  return 1;
}

}  // namespace kvferry::cli

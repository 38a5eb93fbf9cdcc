#include "server/cli/serve.h"

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unistd.h>
#include <utility>

#include "server/cli/process/change_user.h"
#include "server/cli/process/daemon.h"
#include "server/cli/process/heap_trimmer.h"
#include "server/cli/process/pid_file.h"
#include "server/cli/process/resource_limits.h"
#include "server/cli/process/service_manager.h"
#include "server/cli/process/signals.h"
#include "server/cli/process/standard_error.h"
#include "server/cli/process/watchdog.h"
#include "server/embed/program_hooks.h"
#include "server/runtime/takeover/takeover_context.h"

namespace kvferry::cli {
namespace {

void log_failed_start(base::Log& log, const base::Error& error) {
  log.write(base::LogLevel::Error, "app", "cannot start", {{"error", error.text()}});
}

/// Returns the time that loading or saving the snapshot may take.
base::Millis snapshot_time_max(const config::ProcessOptions& process) {
  return process.store.snapshot.empty() ? base::Millis(0) : process.store.snapshot_timeout;
}

void warn_of_private_tmp(const config::Model& model, std::vector<std::string>& warnings) {
  std::vector<std::string> paths{model.process.store.snapshot};
  for (const config::PoolConfig& pool : model.pools) {
    paths.push_back(pool.durable.path);
    paths.push_back(pool.options.delete_log.directory);
    // A managed server has its socket in the directory of its data.
    if (const auto& servers = pool.options.servers;
        pool.is_ring() && !servers.empty() && servers.front().is_unix) {
      paths.push_back(servers.front().host.substr(0, servers.front().host.rfind('/')));
    }
  }
  for (const std::string& path : paths) {
    if (!path.empty() && is_in_private_tmp(path)) {
      warnings.push_back("systemd deletes '" + path +
                         "' at every stop, because the unit has PrivateTmp=yes; keep the data in "
                         "a folder below /var/lib");
    }
  }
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

/// Lets an upgrade pass the pid file and the main PID to the successor. A notification socket that
/// does not work was logged at the start. With KVFERRY_TEST_HOOKS=1, a new process stops itself
/// with SIGSTOP after the step of the handover that KVFERRY_TAKEOVER_STOP names.
void connect_takeover(runtime::TakeoverOptions& options, std::optional<PidFile>& pid_file) {
  options.accepts_successor = is_in_own_unit;
  options.on_replaced = [&pid_file](pid_t pid) {
    if (pid_file) {
      pid_file->hand_over(pid);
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
    // During a stop only SIGINT interrupts. Service managers repeat SIGTERM, which must not abort
    // the snapshot.
    server.is_interrupted = [this] {
      return is_stopping_ ? Signals::is_sigint_pending() : Signals::is_termination_pending();
    };
    server.on_loaded = std::bind_front(&ServerProcess::on_loaded, this);
    server.on_stopping = std::bind_front(&ServerProcess::on_stopping, this);
    connect_takeover(server.takeover, pid_file_);
    embed::ProgramHooks hooks{.on_opened = std::bind_front(&ServerProcess::on_opened, this),
                              .on_started = std::bind_front(&ServerProcess::on_started, this),
                              .on_failed = std::bind_front(&ServerProcess::on_failed, this),
                              .on_closing = std::bind_front(&ServerProcess::on_closing, this)};
    return embed::create_program_server(std::move(server), std::move(hooks))->run() ? 0 : 1;
  }

 private:
  base::Result<void> on_loaded(const config::Model& model) {
    const std::string& user = model.process.run_as;
    if (auto changed = change_user(user, options_.pid_file); !changed) {
      return base::Error(changed.error().code(), "run_as: " + changed.error().text());
    }
    if (!user.empty() && !is_running_as(user)) {
      options_.warnings.emplace_back(
          "'run_as' has no effect, because kvferry was not started as root");
    }
    warn_of_private_tmp(model, options_.warnings);
    extend_manager_timeout(snapshot_time_max(model.process));
    return {};
  }

  base::Result<void> on_opened(runtime::Server& server) {
    server_ = &server;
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
    heap_trimmer_.emplace(server.control_loop());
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
      // A text log on standard error is skipped, because it would only repeat the message.
      log_failed_start(server->log(), error);
      server->log().flush();
    }
    errors_.write("kvferry: " + error.text() + "\n");
  }

  void on_stopping() {
    is_stopping_ = true;
    // report_ready() has already logged a socket that does not work.
    static_cast<void>(notify_service_manager("STOPPING=1"));
    const config::ProcessOptions& process = server_->config().process;
    extend_manager_timeout(process.shutdown_delay + process.drain_timeout +
                           snapshot_time_max(process));
  }

  void on_closing() {
    watchdog_.reset();
    heap_trimmer_.reset();
    signals_.reset();
  }

  ServeOptions options_;
  Daemon& daemon_;
  const runtime::Server* server_ = nullptr;  // Set from on_opened() on.
  bool is_stopping_ = false;
  StandardError errors_;
  std::optional<PidFile> pid_file_;
  std::unique_ptr<Signals> signals_;
  std::optional<HeapTrimmer> heap_trimmer_;
  std::optional<Watchdog> watchdog_;
};

}  // namespace

int serve(ServeOptions options) {
  reserve_standard_streams();
  Signals::disarm();  // This also protects the process that waits for a detached child.
  Daemon daemon;
  runtime::TakeoverOptions& upgrade = options.server.takeover;
  if (!options.is_daemon) {
    upgrade.successor.obstacle = find_upgrade_obstacle(!options.pid_file.empty());
  }
  const bool is_successor = is_started_as_successor();
  upgrade.is_predecessor = [parent = getppid(), is_successor,
                            paths = options.server.config.paths](pid_t pid) {
    return (is_successor && pid == parent) || is_started_with_files(pid, paths);
  };
  if (is_successor) {
    upgrade.on_committing = [&daemon] { daemon.release_parent(); };
  }
  if (options.is_daemon || is_successor) {
    const auto detached =
        daemon.detach({.is_background = options.is_daemon, .is_successor = is_successor});
    if (!detached) {
      return fail_start(detached.error().text());
    }
    if (const std::optional<int> parent_status = *detached) {
      std::_Exit(*parent_status);  // The child waits for this exit, so no handler may delay it.
    }
  }
  return ServerProcess(std::move(options), daemon).run();
}

int fail_start(const std::string& reason) {
  static_cast<void>(std::fprintf(stderr, "kvferry: %s\n", reason.c_str()));
  return 1;
}

}  // namespace kvferry::cli

#include "cli/serve.h"

#include <cstdio>
#include <optional>
#include <string_view>
#include <utility>

#include "cli/change_user.h"
#include "cli/daemon.h"
#include "cli/pid_file.h"
#include "cli/resource_limits.h"
#include "cli/service_manager.h"
#include "cli/signals.h"
#include "cli/standard_error.h"
#include "cli/upgrade/takeover_hooks.h"
#include "cli/watchdog.h"

namespace kvferry::cli {
namespace {

void log_failed_start(base::Log& log, const base::Error& error) {
  log.write(base::LogLevel::Error, "app", "cannot start", {{"error", error.text()}});
}

int report_failed_start(StandardError& errors, const base::Error& error) {
  errors.write("kvferry: " + error.text() + "\n");
  return 1;
}

/// A log that is text on standard error would only repeat the message.
int report_failed_start(StandardError& errors, const runtime::Server& server,
                        const base::Error& error) {
  const base::LogOptions& log = server.config().process.log;
  if (!log.file.empty() || log.format != base::LogFormat::Text) {
    log_failed_start(server.log(), error);
    server.log().flush();
  }
  return report_failed_start(errors, error);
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

int run_server(ServeOptions options, Daemon& daemon) {
  StandardError errors;
  options.server.clients_max = descriptors_for_clients(raise_descriptor_limit());
  options.server.diagnostics = [&errors](std::string_view text) { return errors.write(text); };
  options.server.is_interrupted = Signals::is_termination_pending;
  options.server.on_loaded = [&options](const config::Model& model) {
    return apply_run_as(model.process.run_as, options.warnings);
  };
  // report_ready() has already logged a socket that does not work.
  options.server.on_stopping = [] { static_cast<void>(notify_service_manager("STOPPING=1")); };
  std::optional<PidFile> pid_file;
  connect_takeover(options.server.takeover, pid_file);
  const auto opened = runtime::Server::open(std::move(options.server));
  if (!opened) {
    if (const auto log = base::Log::open({.file = options.log_file})) {
      log_failed_start(**log, opened.error());
    }
    return report_failed_start(errors, opened.error());
  }
  runtime::Server& server = **opened;
  const auto signals = Signals::watch(server);
  if (!signals) {
    return report_failed_start(errors, server, signals.error());
  }
  for (const std::string& warning : options.warnings) {
    server.log().write(base::LogLevel::Warning, "app", warning);
  }
  if (auto started = server.start(); !started) {
    return report_failed_start(errors, server, started.error());
  }
  pid_file.emplace(options.pid_file);
  if (!pid_file->problem().empty()) {
    server.log().write(base::LogLevel::Error, "app", "cannot write the pid file",
                       {{"error", pid_file->problem()}});
  }
  if (options.on_started) {
    options.on_started(server);
  }
  if (options.is_daemon) {
    server.log().flush();
    errors.flush();
    daemon.report_started();
  }
  Watchdog watchdog(server);  // NOLINT(misc-const-correctness): its timer changes it
  report_ready(server.log());
  return server.run() ? 0 : 1;
}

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
  return run_server(std::move(options), daemon);
}

int fail_start(const std::string& reason) {
  static_cast<void>(std::fprintf(stderr, "kvferry: %s\n", reason.c_str()));
  return 1;
}

}  // namespace kvferry::cli

#include "cli/serve.h"

#include <cstdio>
#include <string_view>
#include <utility>

#include "cli/pid_file.h"
#include "cli/resource_limits.h"
#include "cli/signals.h"

namespace kvferry::cli {
namespace {

bool write_standard_error(std::string_view text) {
  return std::fwrite(text.data(), 1, text.size(), stderr) == text.size();
}

}  // namespace

int serve(ServeOptions options) {
  options.server.clients_max = descriptors_for_clients(raise_descriptor_limit());
  options.server.diagnostics = write_standard_error;
  options.server.is_interrupted = Signals::is_termination_pending;
  const auto opened = runtime::Server::open(std::move(options.server));
  if (!opened) {
    return fail_start(opened.error().text());
  }
  runtime::Server& server = **opened;
  const auto signals = Signals::watch(server);
  if (!signals) {
    return fail_start(signals.error().text());
  }
  if (auto started = server.start(); !started) {
    return fail_start(started.error().text());
  }
  if (!options.ignored_flags.empty()) {
    server.log().write(
        base::LogLevel::Warning, "app",
        "flags of other programs have no effect; statistics are asked for by `stats` or at "
        "the admin server (`kvferry: admin:` in the configuration)",
        {{"flags", options.ignored_flags}});
  }
  for (const std::string& warning : options.warnings) {
    server.log().write(base::LogLevel::Warning, "app", warning);
  }
  const PidFile pid_file(options.pid_file);
  return server.run() ? 0 : 1;
}

int fail_start(const std::string& reason) {
  write_standard_error("kvferry: " + reason + "\n");
  return 1;
}

}  // namespace kvferry::cli

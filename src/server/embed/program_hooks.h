// What the `kvferry` program adds to the public interface, because it owns the whole process.
#pragma once

#include <functional>
#include <kvferry/server.h>
#include <memory>

#include "core/base/result.h"
#include "server/runtime/server.h"

namespace kvferry::embed {

/// The functions run on the control thread, in the order in which they are declared.
struct ProgramHooks {
  /// Runs when the configuration is loaded and no worker exists yet. An error fails the start.
  std::function<base::Result<void>(runtime::Server&)> on_opened =
      [](runtime::Server&) -> base::Result<void> { return {}; };
  /// Runs once the listeners are bound.
  std::function<void(runtime::Server&)> on_started = [](runtime::Server&) {};
  /// Runs instead if the start has failed. `server` is null if it could not be opened.
  std::function<void(const runtime::Server* server, const base::Error&)> on_failed =
      [](const runtime::Server*, const base::Error&) {};
  /// Runs just before an opened server is destroyed.
  std::function<void()> on_closing = [] {};
};

/// Returns a server that may use `run_as`, `takeover_socket` and SIGVTALRM. Its run() leaves the
/// signal mask to the caller, and its log goes to `options.diagnostics` instead of subscribers.
std::unique_ptr<Server> create_program_server(runtime::ServerOptions options, ProgramHooks hooks);

}  // namespace kvferry::embed

// DispatcherSet: connects the `dispatcher+NAME` servers of a configuration to their ports.
// A dispatcher is an object of the embedding program that answers requests in place of a server.
// Its port is the Unix socket on which pools reach it.
//
// Threads: only the server's control thread uses it.
#pragma once

#include <kvferry/dispatcher.h>
#include <map>
#include <memory>
#include <string>

#include "config/model.h"
#include "core/base/result.h"
#include "server/embed/callback_thread.h"
#include "server/embed/dispatcher_port.h"
#include "server/runtime/reload/config_source.h"

namespace kvferry::embed {

class DispatcherSet {
 public:
  /// Opens a port for `dispatcher`, which stays open until `thread` ends. `name` must be new. It
  /// fails if `dispatcher` is null or the port cannot be opened.
  base::Result<void> add(CallbackThread& thread, const std::string& name,
                         std::shared_ptr<Dispatcher> dispatcher);
  /// Replaces each dispatcher's name with the address of its port.
  /// Errors: InvalidInput for an unknown name, and Unsupported for a pool that cannot use it.
  base::Result<void> resolve(runtime::Configuration& configuration) const;
  /// Gives each port the longest timeout of its pools. `model` must have been resolved.
  void configure(const config::Model& model) const;

 private:
  std::map<std::string, DispatcherPort> ports_;
};

}  // namespace kvferry::embed

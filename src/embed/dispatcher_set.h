// DispatcherSet: connects the `dispatcher+NAME` servers of a configuration to their ports.
//
// Threads: control.
#pragma once

#include <kvferry/dispatcher.h>
#include <map>
#include <memory>
#include <string>

#include "base/result.h"
#include "config/model.h"
#include "embed/callback_thread.h"
#include "embed/dispatcher_port.h"
#include "runtime/reload/config_source.h"

namespace kvferry::embed {

class DispatcherSet {
 public:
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

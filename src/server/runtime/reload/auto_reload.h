// AutoReload: implements `watch: true`, which reloads the configuration when one of its files
// changes.
//
// Threads: control.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "config/model.h"
#include "server/runtime/control_context.h"
#include "server/runtime/reload/config_watch.h"

namespace kvferry::runtime {

class AutoReload {
 public:
  /// `paths` are the configuration's files and folders. Without any, nothing is ever watched.
  /// `control` must outlive this object. `reload` runs from its loop, shortly after a change.
  AutoReload(const ControlContext& control, std::vector<std::string> paths,
             std::function<void()> reload)
      : control_(control), paths_(std::move(paths)), reload_(std::move(reload)) {}

  /// Starts or stops watching, as `process` asks. A failure to watch is logged.
  void configure(const config::ProcessOptions& process);
  /// Destroys a stopped watch. configure() cannot, because that watch may be its caller.
  void sweep() { retired_.reset(); }

 private:
  void on_changed() { reload_(); }

  const ControlContext& control_;
  std::vector<std::string> paths_;
  std::function<void()> reload_;
  std::unique_ptr<ConfigWatch> watch_;
  std::unique_ptr<ConfigWatch> retired_;
};

}  // namespace kvferry::runtime

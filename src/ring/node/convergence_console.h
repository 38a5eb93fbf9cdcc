// The console paths with which operators watch and command convergence (stats_listen).
// Convergence versions this node's replicas, and repairs those that have missed writes.
//
//   GET  /convergence                  the node's report, as convergence_json.h writes it
//   POST /convergence/COMMAND          repair, scrub, leave, join, force or remove/NODE
//   GET  /read_repairs/enable|disable  Dynomite's switch, which also accepts POST
//
// Errors:    a refused command has status 409, and its body gives the reason.
// Threads:   control.
#pragma once

#include <string>

#include "core/admin/admin_server.h"
#include "core/base/result.h"
#include "ring/model/report.h"

namespace kvferry::ring {

inline constexpr const char* kConvergencePath = "/convergence";

/// The console's view of the convergence engine. Both methods are called on the control thread.
class ConvergenceControl {
 public:
  virtual convergence::Report report() const = 0;
  /// Starts the command without waiting for its end. The error explains a refusal to the operator.
  virtual base::Result<void> command(const convergence::OperatorCommand& command) = 0;

 protected:
  ~ConvergenceControl() = default;
};

/// `control` must outlive the server. It is null with `convergence: off`.
void add_convergence_routes(admin::AdminServer& server, ConvergenceControl* control);

/// Returns the path to which a client posts `command`.
std::string path_of(const convergence::OperatorCommand& command);

}  // namespace kvferry::ring

// Carries out what an operator asks of a node, or explains why it would be unsafe.
//
// Threads: one.
#pragma once

#include "base/result.h"
#include "convergence/model/report.h"

namespace kvferry::convergence {

struct Node;

base::Result<void> run_command(Node& node, const OperatorCommand& command);

}  // namespace kvferry::convergence

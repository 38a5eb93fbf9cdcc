// The operators' commands that change the members, and the checks that keep such a change from
// losing data.
//
// Threads: one.
#pragma once

#include <string>

#include "core/base/result.h"
#include "ring/members/change.h"
#include "ring/model/report.h"

namespace kvferry::convergence {

struct Node;

/// Runs Leave, Join, Add, Remove or a forced form. The error explains a refusal to the operator.
base::Result<void> change_members(Node& node, const OperatorCommand& command);
/// Has the change decided. A ring without a list makes it at once, as earlier releases expect.
base::Result<void> request_change(Node& node, const members::Change& change);
/// It runs when a change is requested, and again just before it is proposed.
base::Result<void> check_change(const Node& node, const members::Change& change);
/// As members::Host::delay_of_addition().
std::string delay_of_addition(const Node& node, const members::Change& change);

}  // namespace kvferry::convergence

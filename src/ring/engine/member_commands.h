// The operators' commands that change the members, and the checks that keep such a change from
// losing data.
//
// Threads: Only the engine's thread uses this code.
#pragma once

#include <string>

#include "core/base/result.h"
#include "ring/members/change.h"
#include "ring/model/report.h"

namespace kvferry::convergence {

struct Node;

/// Runs the operator's command Leave, Join, Add or Remove, or its forced variant. The error
/// explains a refusal to the operator.
base::Result<void> change_members(Node& node, const OperatorCommand& command);
/// Asks the members to decide on `change` by Paxos. If the ring has no agreed list of members, this
/// node applies the change at once without a vote.
base::Result<void> request_change(Node& node, const members::Change& change);
/// Returns an error if the change of members is invalid or could lose data. It runs when the change
/// is requested, and again just before the change is proposed.
base::Result<void> check_change(const Node& node, const members::Change& change);
/// Returns the reason why the addition of a member must wait, for example because another member is
/// still copying its keys. Returns an empty string if the addition may proceed.
std::string delay_of_addition(const Node& node, const members::Change& change);

}  // namespace kvferry::convergence

// What an operator should know about the keys before the members of a ring change.
//
// Threads: pure functions.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "ring/model/report.h"
#include "ring/topology/ring.h"

namespace kvferry::cli {

inline constexpr std::string_view kFirstSplitWarning =
    "a second node in a rack divides the keys into several ranges. Redis transactions, scripts and "
    "blocking commands then fail unless their keys share a hash tag, which stops job queues such "
    "as Celery, RQ and Sidekiq, and each node reports only the keyspace events of its own keys";

/// Whether some rack has more than one of `nodes`.
bool has_divided_rack(std::span<const ring::RingNode> nodes);

/// Returns the lines to print before `command` is sent: the warning of a first split for `add`, and
/// the resulting shares of the node's rack for `leave`.
std::string change_preview_text(const convergence::OperatorCommand& command,
                                const convergence::Report& before);

}  // namespace kvferry::cli

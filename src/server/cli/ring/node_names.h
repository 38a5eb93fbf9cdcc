// Finds the node that an operator means by HOST[:PORT] or HOST[:PORT]:RACK:DATACENTER[:TOKEN].
//
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>

#include "core/base/result.h"
#include "ring/model/report.h"

namespace kvferry::cli {

/// `address` is HOST:PORT.
std::string_view host_in(std::string_view address);
/// Returns the line in `seeds` of the node DATACENTER/RACK/TOKEN at `address`. A name has only
/// the first token, so `tokens` replaces that unless it is empty.
std::string seed_of(std::string_view name, std::string_view address, std::string_view tokens = {});

/// Return the operand of `ring add` and of `ring remove` in the form that a node takes. The
/// error has the code NotFound if no new node fits, which may change once that node has started.
base::Result<std::string> find_added_node(std::string_view given,
                                          const convergence::Report& report);
/// Takes `given` for the new host of a member that is down or has left. A node that has such a
/// member's store or name does not announce itself as new. The ring checks who answers there.
base::Result<std::string> find_moved_node(std::string_view given,
                                          const convergence::Report& report);
base::Result<std::string> find_removed_node(std::string_view given,
                                            const convergence::Report& report);

}  // namespace kvferry::cli

// Finds out whether two addresses lead to the same data, without writing a key to either.
//
// Servers are recognised by their run ids and replication ids. kvferry hides its servers, but
// shares publish/subscribe with them and with the other nodes of its ring, so a subscription on one
// side shows on the other.
//
// Threads: one.
#pragma once

#include <string>

#include "server/cli/copy/side.h"
#include "server/cli/copy/survey.h"

namespace kvferry::cli {

/// Returns why writing to the target might change the source, or an empty text. The result is
/// meaningless if a side has failed.
std::string find_shared_data(Side& source, const Survey& of_source, Side& target,
                             const Survey& of_target);

}  // namespace kvferry::cli

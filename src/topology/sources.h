// Chooses the topology source that a pool's options call for.
#pragma once

#include <memory>

#include "topology/source.h"

namespace kvferry::topology {

/// Returns null for a pool with a fixed list of servers.
std::unique_ptr<Source> make_source(SourceContext context);

}  // namespace kvferry::topology

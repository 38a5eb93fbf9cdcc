// Loads a server's configuration from either kind of file: pools and routes (loader.h), or one ring
// node (ring/dynomite_reader.h).
//
// Errors:   as in loader.h.
// Threads:  the control thread, because the functions read files.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "config/loader.h"
#include "config/ring/dynomite_reader.h"
#include "ring/gossip/node_config.h"

namespace kvferry::config {

struct LoadedServer {
  Loaded loaded{};
  /// Set if the server is a ring node. The first pool of the model then represents it.
  std::optional<ring::NodeConfig> node{};
};

/// The configuration as it is written, before a ring node adjusts the other pools.
struct LoadedServerFiles {
  Loaded loaded{};
  std::optional<RingNodeFile> node{};  // Set if there is a model and it has a ring node.
};

/// Reads `paths` as one configuration. The result lists all problems, and has a model only if none
/// of them is an error.
LoadedServerFiles load_server_files(const std::vector<std::string>& paths);

/// Returns the configuration that a server runs with.
LoadedServer load_server(const std::vector<std::string>& paths);
/// Does the same for a configuration that is in memory.
LoadedServer load_server_text(const NamedText& text);

}  // namespace kvferry::config

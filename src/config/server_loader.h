// Reads the configuration that a server runs with, whichever kind of file it is: pools and routes
// (loader.h), or one node of a ring (dynomite_reader.h).
//
// Errors:   as those of loader.h.
// Threads:  reads files and so belongs to the control thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cluster/node_config.h"
#include "config/loader.h"

namespace kvferry::config {

struct LoadedServer {
  Loaded loaded{};
  /// The node of a ring that the server is. The first pool of the model stands for it then.
  std::optional<cluster::NodeConfig> node{};
};

LoadedServer load_server(const std::vector<std::string>& paths);

}  // namespace kvferry::config

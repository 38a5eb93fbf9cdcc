// Reads the configuration that a server runs with, whichever kind of file it is: pools and routes
// (loader.h), or one node of a ring (dynomite_reader.h).
//
// Errors:   as those of loader.h.
// Threads:  reads files and so belongs to the control thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "config/loader.h"
#include "config/ring/dynomite_reader.h"
#include "ring/membership/node_config.h"

namespace kvferry::config {

struct LoadedServer {
  Loaded loaded{};
  /// The node of a ring that the server is. The first pool of the model stands for it then.
  std::optional<ring::NodeConfig> node{};
};

/// The files as they are written: the node has not adjusted the other pools to itself yet.
struct LoadedServerFiles {
  Loaded loaded{};
  std::optional<RingNodeFile> node{};  // Set if there is a model and it has a ring node.
};

LoadedServerFiles load_server_files(const std::vector<std::string>& paths);

/// Returns the configuration that a server runs with.
LoadedServer load_server(const std::vector<std::string>& paths);
/// Does the same for a configuration that is in memory.
LoadedServer load_server_text(const NamedText& text);

}  // namespace kvferry::config

// Writes the file of a ring node by the table of dynomite_keys.cc.
//
// Threads: pure functions.
#pragma once

#include <string>

#include "config/model.h"
#include "config/ring/dynomite_reader.h"
#include "config/writer.h"
#include "ring/gossip/node_config.h"

namespace kvferry::config {

/// Writes the node, and then the rest of its file. `model` is that of load_server_files(); the pool
/// that stands for the node is left out.
std::string node_to_yaml(const RingNodeFile& file, Model model,
                         YamlForm form = YamlForm::Everything, Secrets secrets = Secrets::Hidden);

// Values of single keys.
/// Each returns YAML text. An empty value leaves its key out of the output.
YamlValue write_node_address(const ring::NodeAddress& address);
YamlValue write_store(const RingNodeFile& file, const Writer& writer);
YamlValue write_tokens(const RingNodeFile& file, const Writer& writer);
YamlValue write_seeds(const RingNodeFile& file, const Writer& writer);
YamlValue write_bucket_types(const RingNodeFile& file, const Writer& writer);
YamlValue write_peer_profiles(const RingNodeFile& file, const Writer& writer);

}  // namespace kvferry::config

// Composes the configuration of one node of a RingSetup.
//
// Threads: pure functions.
#pragma once

#include <string>

#include "cli/ring/init/ring_setup.h"

namespace kvferry::cli {

/// Returns the node's kvferry.yml, which does not depend on the order of `setup.nodes`.
std::string node_file_text(const RingSetup& setup, const ring::RingNode& node);

/// Returns the directory in which the node expects its certificates and passwords.
std::string node_config_directory(const RingSetup& setup, const ring::RingNode& node);

/// Returns the address to which the node's clients connect.
ring::NodeAddress client_address_of(const ring::RingNode& node);

}  // namespace kvferry::cli

// Reads a ring node's `dyn_seed_options`, and the matching environment variables of Dynomite.
// These options configure the seed provider, from which a node learns the addresses of its peers.
//
// Threads:  control thread; reads the environment.
#pragma once

#include <vector>

#include "config/ring/dynomite_reader.h"

namespace kvferry::config {

/// Returns the keys of `dyn_seed_options`.
std::vector<const KeyInfo*> seed_option_infos();

/// Reads the mapping `value` into `draft`, and reports errors to `reader`.
void read_seed_options(NodeDraft& draft, const Value& value, Reader& reader);
YamlValue write_seed_options(const RingNodeFile& file, const Writer& writer);

/// Fills in unset options from the environment and the defaults, and reports those that the
/// provider still lacks. Call it after all keys are read.
void complete_seed_options(NodeDraft& draft, Reader& reader);

}  // namespace kvferry::config

// Reads `dyn_seed_options` of a node of a ring, and Dynomite's environment variables for the same.
//
// Threads:  control thread; reads the environment.
#pragma once

#include "config/ring/dynomite_reader.h"

namespace kvferry::config {

/// The setter of `dyn_seed_options`.
void read_seed_options(NodeDraft& draft, const Value& value, Reader& reader);
YamlValue write_seed_options(const RingNodeFile& file, const Writer& writer);

/// When all keys are read: fills in what the file leaves to the environment or to defaults, and
/// complains of what the provider misses.
void complete_seed_options(NodeDraft& draft, Reader& reader);

}  // namespace kvferry::config

// Loads a server's pools and routes from a text that stands in for its configuration file.
//
// Threads: control. Certificates and other files that the text names are read.
#pragma once

#include <optional>

#include "config/loader.h"

namespace kvferry::config {

/// Does what load() does for a file, or what load_beside_ring() does if `ring` is set.
Loaded load_as_file(const NamedText& text, std::optional<PoolConfig> ring);

}  // namespace kvferry::config

// The limit on open descriptors (RLIMIT_NOFILE), and the number of clients that it allows.
#pragma once

#include <cstddef>

namespace kvferry::cli {

/// Raises the soft limit to the hard limit, and returns the limit that is then in force.
std::size_t raise_descriptor_limit();

/// Returns how many of `descriptors` clients may use. The rest are reserved for backends, listeners
/// and the admin port.
std::size_t descriptors_for_clients(std::size_t descriptors);

}  // namespace kvferry::cli

// Divides the descriptors of the process between clients and the connections that a configuration
// needs, so that a crowd of clients cannot leave the backends without any.
//
// Threads: pure functions.
#pragma once

#include <cstddef>

#include "core/base/log.h"
#include "server/runtime/reload/config_source.h"

namespace kvferry::runtime {

struct DescriptorPlan {
  std::size_t needed = 0;       // For listeners, and for connections to backends and peers.
  std::size_t reserved = 0;     // Less than `needed` when the limit is too low.
  std::size_t clients_max = 0;  // Never 0, which would mean no limit.
};

/// `available` is ServerOptions::clients_max. Connections that only some requests open, and those
/// of scripts, cannot be counted here; the caller of the server keeps a fixed reserve for them.
DescriptorPlan plan_descriptors(const Configuration& configuration, std::size_t workers,
                                std::size_t available);

/// Logs a warning if `plan` could not reserve all that it needs.
void warn_of_shortage(const DescriptorPlan& plan, base::Log& log);

}  // namespace kvferry::runtime

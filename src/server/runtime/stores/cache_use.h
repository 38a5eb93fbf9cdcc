// Which pools use the embedded cache, and the warning about its settings when none does.
//
// Threads: control.
#pragma once

#include "config/model.h"
#include "core/base/log.h"

namespace kvferry::runtime {

/// Returns whether the embedded store in memory serves `pool`.
inline bool is_cache(const config::PoolConfig& pool) noexcept {
  return pool.protocol == config::PoolProtocol::Store && !pool.durable.is_on();
}

/// Logs a warning for the settings of `store` that have no effect in `model`.
void warn_of_unused_cache(const config::Model& model, base::Log& log);

}  // namespace kvferry::runtime

#include "runtime/stores/cache_use.h"

#include <algorithm>
#include <fmt/format.h>
#include <string_view>

namespace kvferry::runtime {

void warn_of_unused_cache(const config::Model& model, base::Log& log) {
  const config::ProcessOptions& process = model.process;
  if (process.lua || !process.routes.empty() || std::ranges::any_of(model.pools, is_cache)) {
    return;
  }
  const bool has_durable_pool = std::ranges::any_of(
      model.pools, [](const config::PoolConfig& pool) { return pool.durable.is_on(); });
  const auto warn = [&](std::string_view component, std::string_view key) {
    log.write(
        base::LogLevel::Warning, component,
        fmt::format("'{}' has no effect without a near cache or a pool with protocol: store{}", key,
                    has_durable_pool
                        ? " in memory; a durable store has 'durable_memory' and its own files"
                        : ""));
  };
  if (process.store.flash.is_on()) {
    warn("flash", "flash");
  }
  // Without a durable pool, nobody mistakes what these are for, and a reload may add a cache.
  if (has_durable_pool && process.store.memory_bytes != config::StoreOptions().memory_bytes) {
    warn("store", "memory");
  }
  if (has_durable_pool && !process.store.snapshot.empty()) {
    warn("store", "snapshot");
  }
}

}  // namespace kvferry::runtime

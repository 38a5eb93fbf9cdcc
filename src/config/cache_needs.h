// The settings and routes that only a cache may have.
//
// A data pool's key has one home, and kvferry never deletes, hides or diverts it by itself.
// Whatever would do so has a row here, from which the errors and the reference's table come.
//
// Threads: constant data and pure functions.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "config/model.h"

namespace kvferry::config {

/// One way in which a configuration uses a pool. Either `pool` or `route` is set, or `is_gutter`.
struct UseOfPool {
  const backend::PoolOptions* pool = nullptr;  // The pool's own settings.
  const route::RouteSpec* route = nullptr;     // A route at any height above the pool.
  std::size_t child = 0;                       // The child of `route` that leads to the pool.
  bool is_redis = false;                       // The protocol of the requests that `route` gets.
  bool is_gutter = false;
};

struct CacheNeed {
  std::string_view key;       // The setting, or the kind of route.
  std::string_view subject;   // As the manual names it, with code in backquotes.
  std::string_view harm;      // Completes "because it ...".
  std::string_view for_data;  // A sentence about what serves data instead.
  bool (*applies)(const UseOfPool&);
};

std::span<const CacheNeed> cache_needs() noexcept;
/// Returns null if `use` is safe for data.
const CacheNeed* find_cache_need(const UseOfPool& use) noexcept;
/// Returns the error for `pool`, which holds data, at the position of `place`.
Problem refuse_data(Problem place, const CacheNeed& need, const PoolConfig& pool);

}  // namespace kvferry::config

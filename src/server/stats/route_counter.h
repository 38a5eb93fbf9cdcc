// RouteCounter: counts one kind of route event, such as failover attempts or rate-limited requests.
//
// Threads: each worker writes its own counter, and any thread may read the sum.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/base/counter.h"

namespace kvferry::stats {

class RouteCounter {
 public:
  explicit RouteCounter(std::size_t workers) : by_worker_(workers) {}

  /// `worker` must be below the constructor's `workers`.
  base::Counter& of(std::size_t worker) { return by_worker_[worker]; }
  std::uint64_t sum() const {
    std::uint64_t total = 0;
    for (const base::Counter& counter : by_worker_) {
      total += counter.get();
    }
    return total;
  }

 private:
  std::vector<base::Counter> by_worker_;
};

/// Counters by the name under which they are reported.
using RouteCounters = std::map<std::string, std::shared_ptr<RouteCounter>, std::less<>>;

}  // namespace kvferry::stats

// McpStats holds one worker's counters for the backends of scripts. Readers sum them over all
// workers.
//
// Threads:   written by one worker. Any thread may read the counters and call the const functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "core/base/counter.h"
#include "proxy/backend/stats.h"

namespace kvferry::pool {

/// The counters of one backend, which live as long as the backend.
struct McpLabelStats {
  std::string label;
  base::Counter bad_links;        // Gauge: connections that are marked bad now.
  backend::LookupCounts lookups;  // Keys of get, gets and mg.
};

class McpStats {
 public:
  base::Counter backends;      // Gauge: live backends, those that are never connected to
                               // included.
  base::Counter marked_bad;    // Times a connection was marked bad.
  base::Counter failed;        // Failures that led to an immediate reconnect.
  base::Counter failed_depth;  // Requests that a depth limit refused.

  /// Creates the counters of a backend. They are listed for as long as the caller holds them.
  std::shared_ptr<McpLabelStats> add_label(std::string label);

  /// Returns the label and the number of bad connections of each backend that has any.
  std::vector<std::pair<std::string, std::uint64_t>> bad_links() const;
  /// Returns the counters of all live backends. Several may have the same label.
  std::vector<std::shared_ptr<const McpLabelStats>> labels() const;

 private:
  mutable std::mutex mutex_;  // Taken when backends come and when statistics are read; never for a
                              // request.
  std::vector<std::weak_ptr<McpLabelStats>> labels_;
  std::size_t prune_at_ = 0;  // Expired labels are removed whenever the list has doubled.
};

}  // namespace kvferry::pool

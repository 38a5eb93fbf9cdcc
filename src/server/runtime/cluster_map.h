// ClusterMap: presents the ring as a Redis Cluster to the clients of `cluster_listen`.
//
// Threads: one. It does no I/O.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "core/base/clock.h"
#include "proxy/front/redis/commands/cluster_face.h"
#include "ring/model/report.h"

namespace kvferry::runtime {

/// The nodes learn of a new primary at different times, and could send a client back and forth
/// until it gives up. So a node whose map has changed forwards all requests for this long.
inline constexpr base::Millis kRedirectPause{1'500};

class ClusterMap {
 public:
  /// Returns the face that the port must have from now on, or null if it stays the same. Call it
  /// several times a second.
  std::shared_ptr<const front::ClusterFace> review(const convergence::Report& report,
                                                   base::SteadyTime now);

 private:
  std::vector<front::ClusterNode> nodes_;
  std::optional<base::SteadyTime> paused_until_;
};

}  // namespace kvferry::runtime

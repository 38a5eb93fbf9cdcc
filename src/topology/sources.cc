#include "topology/sources.h"

#include <utility>

#include "topology/cluster_source.h"
#include "topology/sentinel_source.h"

namespace kvferry::topology {

std::unique_ptr<Source> make_source(SourceContext context) {
  switch (context.options.topology.kind) {
    case backend::TopologyKind::Cluster:
      return std::make_unique<ClusterSource>(std::move(context));
    case backend::TopologyKind::Sentinel:
      return std::make_unique<SentinelSource>(std::move(context));
    default:
      return nullptr;
  }
}

}  // namespace kvferry::topology

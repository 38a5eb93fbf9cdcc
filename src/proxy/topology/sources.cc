#include "proxy/topology/sources.h"

#include <utility>

#include "proxy/topology/cluster_source.h"
#include "proxy/topology/dns_source.h"
#include "proxy/topology/group_source.h"
#include "proxy/topology/replica_monitor.h"
#include "proxy/topology/sentinel_source.h"

namespace kvferry::topology {
namespace {

template <typename Inner>
std::unique_ptr<Source> with_replica_monitor(SourceContext context) {
  return std::make_unique<ReplicaMonitor>(std::move(context), [](SourceContext inner) {
    return std::make_unique<Inner>(std::move(inner));
  });
}

}  // namespace

std::unique_ptr<Source> make_source(SourceContext context) {
  switch (context.options.topology.kind) {
    case backend::TopologyKind::Fixed:
      break;
    case backend::TopologyKind::Dns:
      return std::make_unique<DnsSource>(std::move(context));
    case backend::TopologyKind::Cluster:
      return with_replica_monitor<ClusterSource>(std::move(context));
    case backend::TopologyKind::Sentinel:
      return with_replica_monitor<SentinelSource>(std::move(context));
    case backend::TopologyKind::Groups:
      return with_replica_monitor<GroupSource>(std::move(context));
  }
  return nullptr;
}

}  // namespace kvferry::topology

// Source: finds the layout of one pool, and follows its changes.
// A layout lists the pool's shards with their primaries and replicas. A refresh is one round of
// queries, for example to Redis Cluster, Sentinel or DNS.
//
// A source reports only layouts that it has checked, so the pool keeps the last good one after a
// failure. Layouts and the results of refreshes are reported separately: a refresh can change one
// shard and fail for another, and a Sentinel's event changes the layout without a refresh.
//
// Threads: control.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "core/base/log.h"
#include "core/net/loop.h"
#include "core/net/resolver.h"
#include "core/net/tls_context.h"
#include "proxy/backend/options.h"
#include "proxy/placement/server_options.h"
#include "proxy/topology/layout.h"

namespace kvferry::topology {

/// What a source has learned besides the layout. A reload passes it on to the next source.
struct SourceMemory {
  std::vector<placement::ServerOptions> sentinels{};  // The discovered ones.
  std::set<std::string> stale_members{};              // The addresses; see GroupSource.
};

struct SentinelCount {
  std::uint64_t known = 0;
  std::uint64_t down = 0;  // Their last query has given no report.
};

/// The references outlive the source. No callback runs within a call to the source, and none
/// destroys it.
struct SourceContext {
  net::Loop& loop;
  net::Resolver& resolver;
  base::Log& log;
  const backend::PoolOptions& options;  // As configured.
  net::TlsContextPtr tls;
  /// The layout in use before a reload, or null.
  std::shared_ptr<const Layout> before;
  /// Receives the source's first layout and each change. It may receive an unchanged layout too.
  std::function<void(Layout layout)> on_layout;
  /// Is called for each successful refresh.
  std::function<void()> on_success;
  /// Receives the reason for each failed refresh. The receiver logs and counts it.
  std::function<void(std::string reason)> on_failure;
  SourceMemory memory{};  // From before a reload.
};

class Source {
 public:
  virtual ~Source() = default;

  /// Starts the first refresh and the periodic ones. The source sends nothing before this.
  virtual void start() = 0;
  /// Asks for an early refresh, because a request has found the layout outdated. The source runs
  /// one refresh at a time and limits their rate.
  virtual void refresh() = 0;
  /// Asks for one early refresh, although nothing suggests that the layout is changing.
  virtual void confirm() { refresh(); }
  /// Reports that a worker has lost or was refused a connection to `server`.
  virtual void on_server_failed(const placement::ServerOptions& /*server*/) { refresh(); }
  virtual SourceMemory memory() const { return {}; }
  virtual SentinelCount sentinels() const { return {}; }
};

}  // namespace kvferry::topology

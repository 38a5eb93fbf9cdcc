// McpPool is the target that distributes calls over a script's backends by the hash of their key.
//
// It forwards every request unchanged, and does not skip a backend that is marked bad. It does not
// split multi-key requests; McpGets and fanout::SplitGet do that.
//
// Source: docs/reference/routelib.md, "Pools of backends".
// Threads: one worker. Any thread may call place_mcp_pool().
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "core/base/result.h"
#include "core/call/call.h"
#include "core/call/target.h"
#include "proxy/pool/mcp/mcp_backends.h"
#include "proxy/pool/mcp/mcp_options.h"

namespace kvferry::pool {

/// Computes McpPoolOptions::placed, once for all workers. Fails if the options give no valid
/// placement.
base::Result<std::shared_ptr<const placement::Placement>> place_mcp_pool(
    const McpPoolOptions& options);

class McpPool final : public call::Target {
 public:
  using call::Target::send;
  /// Opens or shares the connections. If options.placed is null, the pool computes its own
  /// placement, and acts as if it had no backends if that fails.
  /// `backends` must outlive the pool.
  McpPool(std::shared_ptr<const McpPoolOptions> options, McpBackends& backends);
  ~McpPool() override;

  /// A streamed request gets kMcpFailureLine, because script routes buffer whole requests first. A
  /// line that is unsafe to send gets the error of memcache::find_line_error().
  void send(call::Call& call, const memcache::Request& request) override;

  /// Returns the server of `key`, or null if there is none.
  McpServer* select(std::string_view key);

  const McpPoolOptions& options() const { return *options_; }
  const placement::Placement* placement() const { return placement_.get(); }
  const std::vector<std::shared_ptr<McpServer>>& backends() const { return backends_; }

 private:
  std::shared_ptr<const McpPoolOptions> options_;
  std::shared_ptr<const placement::Placement> placement_;  // May be null.
  std::vector<std::shared_ptr<McpServer>> backends_;       // In the order of the options.
  std::uint64_t random_state_ = 1;                         // Required by Placement, but unused.
};

}  // namespace kvferry::pool

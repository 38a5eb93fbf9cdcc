// McpServer is a script's backend as the pools of one worker use it. The connections may be on this
// worker (McpBackend) or on another (McpRemote).
//
// Threads: Only the worker that owns the pools may use it.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/base/delegate.h"
#include "core/call/call.h"
#include "core/net/address.h"
#include "proxy/pool/mcp/mcp_options.h"

namespace kvferry::pool {

class McpServer {
 public:
  using DrainedCallback = base::Delegate<void()>;

  virtual ~McpServer() = default;

  /// Sends a whole request, or answers `call` with the failure line.
  /// `bytes` need to live only during this function, and `call` until its last reply part, which
  /// may be delivered before this returns.
  virtual void forward(call::Call& call, std::string_view bytes) = 0;

  /// Stops reconnecting, because no pool names the server any more. Calls `on_drained` when the
  /// last call is answered.
  /// If no call is outstanding, the callback may never run, so check is_drained() too.
  virtual void retire(DrainedCallback on_drained) = 0;
  /// Fails all outstanding and future calls.
  virtual void shut() = 0;
  virtual bool is_drained() const = 0;

  /// Delivers the result of a DNS lookup. `address` is unset if the lookup found none.
  virtual void on_resolved(const std::string& host, std::uint16_t port,
                           const net::Address& address) = 0;

  virtual const McpBackendOptions& options() const = 0;

 private:
  friend class McpGets;
  std::uint32_t get_part_ = 0;  // The part of the get that is being placed, plus one; 0: none.
};

/// Returns 0 if the options have no valid port.
std::uint16_t mcp_port_of(const McpBackendOptions& options);

/// Answers `call` as a failed backend does.
void answer_mcp_failure(call::Call& call, call::Failure failure);

}  // namespace kvferry::pool

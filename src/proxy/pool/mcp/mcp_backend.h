// McpBackend holds one worker's connections to one server of a Lua script, and chooses the
// connection for each call.
//
// The calls of one event-loop iteration form a batch. It goes to the first connection that is
// healthy and idle, or else to the least loaded healthy one. The depth limit is checked only at the
// start of a batch, so a batch may exceed it. If all connections are marked bad, calls fail at
// once.
//
// A client that still waits for a reply on one connection sends its next calls there too, whatever
// the batch uses. The server therefore runs the requests of each client in order.
//
// Source: docs/reference/routelib.md, "Backends".
// Lifetime: the pools that name the backend share it; see McpBackends.
// Threads: one worker.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "core/call/answerer.h"
#include "core/call/call.h"
#include "core/net/address.h"
#include "core/net/loop.h"
#include "proxy/pool/mcp/mcp_context.h"
#include "proxy/pool/mcp/mcp_link.h"
#include "proxy/pool/mcp/mcp_server.h"

namespace kvferry::pool {

class McpBackend final : public McpServer, public McpLinkHost {
 public:
  /// Connects at the end of this event-loop iteration. `answerer` must live as long as the worker.
  McpBackend(McpContext context, std::shared_ptr<const McpBackendOptions> options,
             const call::Answerer& answerer);
  McpBackend(const McpBackend&) = delete;
  McpBackend& operator=(const McpBackend&) = delete;
  /// No call may be outstanding.
  ~McpBackend() override;

  // McpServer. A failed DNS lookup leaves the known address in place.
  void forward(call::Call& call, std::string_view bytes) override;
  void retire(DrainedCallback on_drained) override;
  void shut() override;
  bool is_drained() const override;
  void on_resolved(const std::string& host, std::uint16_t port,
                   const net::Address& address) override;

  std::uint16_t port() const { return port_; }
  const std::vector<std::unique_ptr<McpLink>>& links() const { return links_; }

  // McpLinkHost, and McpServer
  const McpBackendOptions& options() const override { return *options_; }
  const net::Address& address() const override { return address_; }
  void ask_address() override;
  bool has_reply_room() override;
  void on_link_failed(McpFailure failure, std::size_t depth, std::string_view unread) override;
  void on_link_retried() override;
  void on_link_bad(bool is_flapping, base::Seconds pause) override;
  void on_link_well() override;
  void on_link_retired() override;

 private:
  /// Clients whose descriptors are equal modulo this number share a LastCall, and so a connection.
  /// Lanes cannot tell clients apart here, because each listener of each worker counts from 1.
  static constexpr std::size_t kClientGroups = 256;
  struct LastCall {
    std::uint64_t replies_asked = 0;  // The link's count, including this call.
    std::size_t link = 0;
  };

  void begin_batch();
  std::size_t choose_link() const;
  void on_batch_over() {}

  McpContext context_;
  std::shared_ptr<const McpBackendOptions> options_;
  const call::Answerer& answerer_;
  std::shared_ptr<McpLabelStats> label_stats_;  // Null if the backend is configured as down.
  std::vector<std::unique_ptr<McpLink>> links_;
  std::vector<std::unique_ptr<McpLink>> leaving_;  // They finish their calls at a former address.
  net::Address address_;
  std::uint16_t port_ = 0;
  bool is_name_ = false;   // The host is a name, and not an address.
  bool is_asked_ = false;  // A DNS lookup is in progress.
  // The batch is open while the task is queued.
  net::Task batch_task_;
  std::size_t batch_link_ = 0;
  std::bitset<kMcpConnectionsMax> is_too_deep_;  // By link, when the batch began.
  std::vector<LastCall> last_calls_;             // By client group. Empty with only one connection.
  bool is_shut_ = false;
  DrainedCallback on_drained_;
};

}  // namespace kvferry::pool

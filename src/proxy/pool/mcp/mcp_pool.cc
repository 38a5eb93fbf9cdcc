#include "proxy/pool/mcp/mcp_pool.h"

#include <charconv>
#include <string>
#include <utility>

#include "core/protocol/memcache/line_check.h"
#include "proxy/placement/placement.h"

namespace kvferry::pool {

namespace {

placement::ServerOptions server_of(const McpBackendOptions& backend) {
  placement::ServerOptions server;
  server.host = backend.host;
  server.label = backend.label;
  std::from_chars(backend.port.data(), backend.port.data() + backend.port.size(), server.port);
  return server;
}

}  // namespace

base::Result<std::shared_ptr<const placement::Placement>> place_mcp_pool(
    const McpPoolOptions& options) {
  std::vector<placement::ServerOptions> servers;
  servers.reserve(options.backends.size());
  for (const auto& backend : options.backends) {
    servers.push_back(server_of(*backend));
  }
  return placement::Placement::make(options.placement, servers,
                                    std::vector<bool>(servers.size(), true));
}

McpPool::McpPool(std::shared_ptr<const McpPoolOptions> options, McpBackends& backends)
    : options_(std::move(options)), placement_(options_->placed) {
  if (placement_ == nullptr) {
    if (auto placed = place_mcp_pool(*options_)) {
      placement_ = std::move(placed).value();
    }
  }
  for (const auto& backend : options_->backends) {
    backends_.push_back(backends.acquire(options_->prefix, backend, options_->is_process_wide));
  }
}

McpPool::~McpPool() = default;

McpServer* McpPool::select(std::string_view key) {
  const std::uint32_t index =
      placement_ == nullptr ? placement::kNoServer : placement_->select(key, random_state_);
  return index == placement::kNoServer ? nullptr : backends_[index].get();
}

void McpPool::send(call::Call& call, const memcache::Request& request) {
  if (const std::string_view error = memcache::find_line_error(request); !error.empty())
      [[unlikely]] {
    call::answer(call, error, memcache::ReplyCode::ClientError);
    return;
  }
  McpServer* const server = select(request.key);
  if (server == nullptr || !request.has_complete_value) {
    answer_mcp_failure(call, call::not_sent(server == nullptr ? call::FailureKind::Down
                                                              : call::FailureKind::Rejected));
    return;
  }
  // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): the value lies behind the line
  const std::string_view bytes(request.line.data(), request.size_bytes);
  server->forward(call, bytes);
}

}  // namespace kvferry::pool

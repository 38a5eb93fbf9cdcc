// ScriptWorker: one worker's Lua state, with the memcached backends and the counters of its
// scripts.
//
// Threads: Only its worker may create and use it. ScriptShared may be used from any thread.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/log.h"
#include "core/call/call.h"
#include "core/call/target.h"
#include "core/net/loop.h"
#include "core/watch/hub.h"
#include "lua/script_stats.h"
#include "lua/worker_state.h"
#include "proxy/front/redis/client_registry.h"
#include "proxy/front/service.h"
#include "proxy/pool/mcp/mcp_backends.h"
#include "proxy/pool/mcp/mcp_context.h"
#include "proxy/pool/mcp/mcp_mailbox.h"
#include "proxy/pool/mcp/mcp_stats.h"
#include "proxy/route/routes_shared.h"
#include "server/runtime/worker/pool_handles.h"
#include "server/runtime/worker/worker_redis.h"
#include "store/local/store_target.h"

namespace kvferry::runtime {

class WorkerNode;

/// Counters of the scripts of one worker.
struct WorkerScriptStats {
  lua::ScriptStats stats;
  std::shared_ptr<pool::McpStats> backends = std::make_shared<pool::McpStats>();
};

/// The state that the ScriptWorkers of all workers share.
class ScriptShared {
 public:
  using OnAddress = std::function<void(const net::Address&)>;
  /// Resolves a host name; see ScriptAddresses::find(). Any worker may call it.
  using Resolve = std::function<void(const std::string& host, std::uint16_t port,
                                     const net::TlsContextPtr& tls, std::weak_ptr<OnAddress>)>;

  /// Writes a Lua state's memory profile (`-o proxy_memprofile`) to `diagnostics`, unless it is
  /// empty. As in memcached, it does not go to the log.
  void report_profile(const std::string& line) const;

  base::TextSink diagnostics = base::discard_text;
  lua::StartArgument start_argument;
  lua::SlotShrink shrink;
  lua::NameCounts names;
  Resolve resolve;
  /// Leads to the first worker, which drives the backend connections that all workers share.
  std::shared_ptr<pool::McpMailbox> mailbox = std::make_shared<pool::McpMailbox>();
  std::vector<std::shared_ptr<WorkerScriptStats>>
      figures;                           // By worker; made before the workers start.
  bool profiles_memory = false;          // Prints Lua's allocations once a second.
  std::uint64_t failing_allocation = 0;  // ServerOptions::failing_allocation.
};

/// The traceback of errors with the same text is logged at most once in this interval.
inline constexpr base::Seconds kTracebackPause{60};
/// The number of error texts that are remembered for that limit.
inline constexpr std::size_t kTracebackTextsMax = 256;

class ScriptWorker final : private lua::PoolMaker,
                           private lua::RedisClients,
                           private lua::ScriptEvents,
                           private pool::McpEvents,
                           private pool::McpNames,
                           private pool::McpMemory {
 public:
  /// The objects that this refers to must outlive the ScriptWorker.
  struct Setup {
    std::size_t index;
    net::Loop& loop;
    call::CallPool& calls;
    call::Target& local;
    const local::StoreTarget& clock;
    PoolHandles& pools;
    WorkerNode& node;
    const front::ClientRegistry& clients;
    const WorkerRedis& redis_host;
    route::RoutesShared& routes;
    local::NearStores& near_stores;
    ScriptShared& shared;
    watch::Hub& watch;
    base::Log& log;
  };
  explicit ScriptWorker(const Setup& setup);
  ~ScriptWorker();
  ScriptWorker(const ScriptWorker&) = delete;
  ScriptWorker& operator=(const ScriptWorker&) = delete;

  lua::WorkerState& state() { return *state_; }
  /// Does periodic maintenance. Call it once a second.
  void run_maintenance();
  lua::Hooks& hooks() { return state_->hooks(); }
  /// Adds the hooks for listeners with `tag` to `options`. Such a listener serves Redis clients if
  /// a hook is attached for them.
  void describe_hooks(const std::string& tag, front::ServiceOptions& options);
  /// Fails the requests that still wait for a backend. Call it before the worker ends.
  void shut();
  /// Returns true while a request, or a subrequest of an answered one, is in flight.
  bool is_busy() const { return figures_.stats.active.get() != 0; }

 private:
  pool::McpContext backend_context();

  // lua::PoolMaker
  std::unique_ptr<call::Target> make_pool(const lua::ConfigValue::Pool& pool) override;
  call::Target& find_pool(const std::string& name) override { return setup_.pools.find(name); }
  call::Target* find_ring(const ring::LevelOverride& levels) override;

  // lua::RedisClients
  bool find_text(std::uint64_t id, Text which, std::string& text) const override;
  bool append_own_answer(std::uint64_t id, const redis::Command& command,
                         std::string& reply) const override;

  // lua::ScriptEvents
  void on_script_error(std::string_view text, std::string_view traceback) override;
  bool wants_messages() const override;
  void on_message(std::string_view text) override;
  bool wants_requests() const override;
  void on_request(std::string_view line) override;

  // pool::McpEvents
  void on_backend_error(const pool::McpBackendOptions& backend, pool::McpFailure failure,
                        std::size_t depth, std::string_view unread) override;
  void on_marked_bad(const pool::McpBackendOptions& backend, bool is_flapping,
                     base::Seconds pause) override;

  // pool::McpMemory
  bool has_reply_room() override;

  // pool::McpNames
  void resolve(const std::string& host, std::uint16_t port, const net::TlsContextPtr& tls) override;
  void forget(const std::string& host, std::uint16_t port) override { names_.erase({host, port}); }

  struct Name {
    std::shared_ptr<ScriptShared::OnAddress> on_address;
    bool is_asked = false;
  };

  Setup setup_;
  WorkerScriptStats& figures_;
  std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);  // Guards DNS callbacks.
  std::map<std::pair<std::string, std::uint16_t>, Name> names_;    // By host and port.
  std::unique_ptr<pool::McpBackends> backends_;
  std::unique_ptr<lua::WorkerState> state_;
  std::map<std::string, base::SteadyTime, std::less<>> tracebacks_;  // Text to when it was logged.
};

/// Percent-encodes everything except letters, digits and -._~, as the `watch` streams require.
std::string uri_encode(std::string_view bytes);

}  // namespace kvferry::runtime

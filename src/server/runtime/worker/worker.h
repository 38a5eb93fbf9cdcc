// Worker: one thread that serves clients, with its own event loop, listeners, sessions, pools and
// backend connections.
//
// Threads: The control thread calls the public functions. Those that act on the worker's objects
// post a message to its thread, where all private functions run.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "core/acl/user_registry.h"
#include "core/base/log.h"
#include "core/base/memory_budget.h"
#include "core/base/result.h"
#include "core/call/answerer.h"
#include "core/call/call.h"
#include "core/call/target.h"
#include "core/net/loop.h"
#include "core/net/wait_trial.h"
#include "core/watch/hub.h"
#include "proxy/front/redis/client_registry.h"
#include "proxy/front/service.h"
#include "proxy/observe/hub.h"
#include "proxy/pool/memcache/pool.h"
#include "proxy/route/routes_shared.h"
#include "server/runtime/reload/plan.h"
#include "server/runtime/worker/script_worker.h"
#include "server/stats/stats_registry.h"
#include "store/local/store_clock.h"
#include "store/local/store_exchange.h"
#include "store/local/store_target.h"

namespace kvferry::store {
class Store;
}

namespace kvferry::pool {
class RedisPool;
}

namespace kvferry::ring {
class RingStats;
struct NodePlan;
struct PeerPlace;
}  // namespace kvferry::ring

namespace kvferry::runtime {

class RedisManagement;
class WorkerListeners;
class WorkerNode;
class WorkerStore;
template <typename PoolType>
class WorkerPools;

/// The interface through which workers reach the rest of the process. It is called on the workers'
/// threads.
class WorkerHost {
 public:
  virtual void on_backend_down(const std::string& pool, const std::string& label) = 0;
  virtual void on_connection_lost(const std::string& pool, const std::string& label) = 0;
  virtual void on_backend_failed(const std::string& pool, const std::string& label,
                                 const backend::Failure& failure) = 0;
  /// The backend `label` has replied with `error`, such as MOVED.
  virtual void on_layout_outdated(const std::string& pool, const std::string& label,
                                  std::string error) = 0;
  /// Appends the reply to `stats <words>`. Returns false if the subcommand is unknown.
  virtual bool compose_stats(std::string_view words, std::string& out) = 0;
  /// Appends the reply to an administration command. Returns false if the command is unknown.
  virtual bool administer(const memcache::Request& request, std::string& out) = 0;
  virtual void run_user_file_task(front::UserFileTask task,
                                  const std::shared_ptr<front::LaterReply>& reply) = 0;
  /// Another node has sent a gossip message.
  virtual void on_ring_gossip(std::string payload) = 0;
  /// The worker has established connections to the nodes at these hosts.
  virtual void on_ring_contacts(std::vector<std::string> hosts) = 0;
  virtual void on_ring_peer_connected(const ring::PeerPlace& peer) = 0;
  /// A connection to `peer` has failed, or could not be made.
  virtual void on_ring_peer_failed(const ring::PeerPlace& peer) = 0;
  /// Another node has connected to this worker.
  virtual void on_ring_peer_arrived() = 0;
  /// The worker has drained and its loop has ended.
  virtual void on_worker_ended(std::size_t index) = 0;

 protected:
  ~WorkerHost() = default;
};

class Worker final : private front::LocalCommands, private backend::PoolEvents {
 public:
  /// The objects that the workers share, which must outlive the worker.
  struct Setup {
    std::size_t index = 0;
    net::LoopOptions loop;
    base::MemoryBudget* budget = nullptr;
    base::Log* log = nullptr;
    stats::StatsRegistry* registry = nullptr;
    WorkerHost* host = nullptr;
    store::Store* store = nullptr;
    route::RoutesShared* routes = nullptr;
    local::NearStores* near_stores = nullptr;
    local::StoreExchange* exchange = nullptr;
    front::ClientLimit* process_limit = nullptr;
    front::ClientRegistry* clients = nullptr;
    acl::UserRegistry* users = nullptr;
    RedisManagement* redis = nullptr;
    watch::Hub* watch = nullptr;
    observe::Hub* observation = nullptr;
    const local::StoreClock* clock = nullptr;
    ScriptShared* scripts = nullptr;  // Null if there are no scripts.
    local::StoreTargetOptions store_options{};
    bool tries_page_cache = true;  // If false, every read from flash is asynchronous.
  };

  /// What an upgrade in place works on.
  struct Parts {
    net::Loop& loop;
    WorkerListeners& listeners;
    WorkerNode& node;
    WorkerStore& store;
  };

  explicit Worker(Setup setup);
  /// Waits for the thread like join().
  ~Worker();
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;

  /// Starts the thread and waits until its loop is open, or returns the reason for the failure.
  /// The functions that post to the thread require this to have succeeded.
  base::Result<void> start();
  /// Makes the worker adopt `plan`, and then call `on_applied` on its thread. The worker takes
  /// ownership of `sockets`: one per listener of the plan, or -1 for a listener that is kept.
  void apply(std::shared_ptr<const Plan> plan, std::vector<int> sockets,
             std::function<void()> on_applied);
  /// Calls WorkerNode::join(). Call this before the first apply(), and whenever addresses change.
  void join_ring(std::shared_ptr<const ring::NodePlan> plan, int socket,
                 std::shared_ptr<ring::RingStats> figures);
  /// Sends a gossip message to the node at `host`.
  void gossip(std::string host, std::string payload);
  /// Makes the worker retry its links to other nodes that are down.
  void retry_ring_peers();
  /// Runs `work` on the worker's thread, unless that has ended.
  void visit(std::function<void(const Parts&)> work);
  /// Runs `work`, which may change the hooks, on the worker's thread. The worker must have scripts.
  void run_with_scripts(std::function<void(ScriptWorker&)> work);
  /// Calls `look` with the Redis pools on the worker's thread, unless that has ended.
  void look_at_redis_pools(std::function<void(const WorkerPools<pool::RedisPool>&)> look);
  /// Makes the worker read the store's clock again after it was moved.
  void renew_clock();
  /// Calls `on_answer` from the worker's event loop; never if that is stuck or has ended.
  void ping(std::function<void()> on_answer);
  /// Closes each session once its requests are answered, or at `deadline`, and then ends the
  /// thread.
  void drain(base::Millis deadline);
  /// In a converging ring, whose workers wait for each other's clients, this starts to drain but
  /// keeps the thread and its pools until drain(). Otherwise it does nothing.
  void drain_ring();
  /// Blocks until the thread has ended, so a started worker must be told to drain() first.
  void join();

  /// These are valid after start().
  std::string_view engine_name() const { return engine_name_; }
  const std::string& fallback_reason() const { return fallback_reason_; }

 private:
  // front::LocalCommands
  std::string_view version() const override;
  bool stats(std::string_view words, std::string& out) override;
  void on_value_too_large(std::uint64_t value_bytes, std::uint64_t limit_bytes) override;
  void on_binary_client(int fd) override;
  void set_verbosity(unsigned level) override;
  bool administer(const memcache::Request& request, std::string& out) override;
  void on_admin_command(std::string_view via, std::string_view client,
                        std::string_view command) override;
  call::Target* redis_pool(const std::string& name) override;
  void run_user_file_task(front::UserFileTask task,
                          const std::shared_ptr<front::LaterReply>& reply) override;

  // backend::PoolEvents
  void on_backend_down(const backend::PoolOptions& pool,
                       const placement::ServerOptions& server) override;
  void on_connection_lost(const backend::PoolOptions& pool,
                          const placement::ServerOptions& server) override;
  void on_layout_outdated(const backend::PoolOptions& pool, const placement::ServerOptions& server,
                          std::string_view error) override;
  void on_backend_failure(const backend::PoolOptions& pool, const placement::ServerOptions& server,
                          const backend::Failure& failure) override;
  const call::Answerer* answerer_of(const placement::ServerOptions& server) override;

  void run(const std::function<void(base::Result<void>)>& on_started);
  void adopt(const Plan& plan, const std::vector<int>& sockets);
  void sweep();
  void run_maintenance();
  base::Micros pace();
  void step_trial(net::WaitTrial& trial);

  Setup setup_;
  std::thread thread_;
  std::string engine_name_;
  std::string fallback_reason_;

  // Only the worker's thread uses these.
  call::Answerers answerers_;
  struct State;
  std::unique_ptr<State> state_;  // The thread also creates and destroys it.
  net::Loop* loop_ = nullptr;
  std::optional<net::WaitTrial> trial_;  // Only with `batching: auto`.
  std::unordered_map<std::string, base::LogThrottle> backend_throttles_;  // By pool and backend.
  std::unordered_set<std::string> binary_hosts_;  // The hosts that the log has named.
  base::LogThrottle large_value_throttle_;

  std::shared_ptr<net::Mailbox> mailbox_;  // The control thread posts here. It outlives the loop.
};

}  // namespace kvferry::runtime

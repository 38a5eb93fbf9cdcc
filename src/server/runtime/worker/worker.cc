#include "server/runtime/worker/worker.h"

#include <algorithm>
#include <future>
#include <pthread.h>
#include <random>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <utility>

#include "core/base/cpu_time.h"
#include "core/base/object_pool.h"
#include "server/runtime/worker/own_heap.h"
#include "server/runtime/worker/worker_drain.h"
#include "server/runtime/worker/worker_listeners.h"
#include "server/runtime/worker/worker_targets.h"
#include "server/stats/version.h"

namespace kvferry::runtime {
namespace {

/// Servers come and go, so a worker forgets its log throttles when it has this many.
constexpr std::size_t kBackendThrottlesMax = 16384;

/// How often a worker trims its pools and looks for clients that were idle too long.
constexpr base::Millis kHouseKeeping{1000};

/// The log shows this much of an unexpected reply.
constexpr std::size_t kEvidenceBytesMax = 80;
/// A redirect with the longest host name fits.
constexpr std::size_t kRedirectBytesMax = 300;

/// At most this many hosts are logged for using the binary protocol.
constexpr std::size_t kBinaryHostsMax = 1000;

/// Trace ids must differ between all workers of all processes.
std::uint64_t random_seed() {
  std::random_device device;
  return std::uint64_t{device()} << 32 | device();
}

}  // namespace

/// The objects that live on the worker's thread. Later members refer to earlier ones.
struct Worker::State {
  State(std::unique_ptr<net::Loop> opened, Worker& worker, const Setup& setup)
      : loop(std::move(opened)),
        calls(*setup.budget),
        observer(*setup.observation, setup.index, random_seed()),
        targets(setup, *loop, calls),
        listeners(setup, *loop, calls, observer, worker, targets),
        drain(*loop, *setup.log, listeners, targets),
        house_timer(net::Timer::Callback::to<&Worker::run_maintenance>(&worker)) {}

  std::unique_ptr<net::Loop> loop;
  call::CallPool calls;
  observe::WorkerObserver observer;
  WorkerTargets targets;
  WorkerListeners listeners;
  WorkerDrain drain;
  net::Timer house_timer;
};

Worker::Worker(Setup setup) : setup_(setup) {}

Worker::~Worker() {
  join();
}

base::Result<void> Worker::start() {
  std::promise<base::Result<void>> started;
  auto outcome = started.get_future();
  thread_ = std::thread([this, &started] {
    run([&started](base::Result<void> result) { started.set_value(std::move(result)); });
  });
  return outcome.get();
}

void Worker::join() {
  if (thread_.joinable()) {
    thread_.join();
  }
}

void Worker::run(const std::function<void(base::Result<void>)>& on_started) {
  const std::string name = "kvf-worker-" + std::to_string(setup_.index);
  pthread_setname_np(pthread_self(), name.c_str());
  auto opened = net::Loop::open(setup_.loop, *setup_.budget);
  if (!opened) {
    on_started(std::move(opened).error());
    return;
  }
  state_ = std::make_unique<State>(std::move(opened).value(), *this, setup_);
  loop_ = state_->loop.get();
  mailbox_ = loop_->mailbox();
  engine_name_ = loop_->engine_name();
  fallback_reason_ = loop_->fallback_reason();
  WorkerTargets& targets = state_->targets;
  if (auto started = targets.open(); !started) {
    targets.store().leave_registry();
    state_.reset();
    on_started(std::move(started));
    return;
  }
  loop_->timers().arm(state_->house_timer, loop_->now() + kHouseKeeping);
  // Reduce the timer slack to 1 us, because the default of 50 us would double short sleeps.
  static_cast<void>(prctl(PR_SET_TIMERSLACK, 1000UL, 0, 0, 0));
  loop_->set_pace(net::Loop::Pace::to<&Worker::pace>(this));
  on_started(base::Result<void>{});
  loop_->run();
  targets.store().leave_registry();
  if (targets.has_busy_scripts()) {
    // Leak the state, because a Lua function that sleeps or waits still refers to it. The process
    // is about to end.
    static_cast<void>(state_.release());  // NOLINT(bugprone-unused-return-value): see above
  }
  state_.reset();
  setup_.host->on_worker_ended(setup_.index);
}

void Worker::apply(std::shared_ptr<const Plan> plan, std::vector<int> sockets,
                   std::function<void()> on_applied) {
  mailbox_->post([this, plan = std::move(plan), sockets = std::move(sockets),
                  on_applied = std::move(on_applied)] {
    adopt(*plan, sockets);
    on_applied();
  });
}

void Worker::join_ring(std::shared_ptr<const ring::NodePlan> plan, int socket,
                       std::shared_ptr<ring::RingStats> figures) {
  mailbox_->post([this, plan = std::move(plan), socket, figures = std::move(figures)] {
    state_->targets.node().join(plan, socket, figures);
  });
}

void Worker::retry_ring_peers() {
  mailbox_->post([this] { state_->targets.node().retry_peers(); });
}

void Worker::gossip(std::string host, std::string payload) {
  mailbox_->post([this, host = std::move(host), payload = std::move(payload)] {
    state_->targets.node().gossip(host, payload);
  });
}

void Worker::adopt(const Plan& plan, const std::vector<int>& sockets) {
  if (state_->drain.has_begun()) {
    return;
  }
  loop_->batcher().configure(plan.batching);
  trial_ = plan.batching ? std::nullopt : std::optional(net::WaitTrial());
  state_->targets.apply(plan, *this);
  state_->listeners.apply(plan.listeners, sockets);
  sweep();
}

void Worker::visit(std::function<void(const Parts&)> work) {
  mailbox_->post([this, work = std::move(work)] {
    work({*loop_, state_->listeners, state_->targets.node(), state_->targets.store()});
  });
}

void Worker::run_with_scripts(std::function<void(ScriptWorker&)> work) {
  mailbox_->post([this, work = std::move(work)] {
    work(state_->targets.scripts());
    state_->listeners.refresh_hooks();
  });
}

/// Destroys what a reload has removed, once its last request is answered.
void Worker::sweep() {
  state_->listeners.sweep();
  // Only the sessions of retired listeners can still use a retired route or pool.
  if (!state_->listeners.has_retired()) {
    state_->targets.sweep();
  }
}

void Worker::run_maintenance() {
  state_->listeners.run_maintenance();
  sweep();
  state_->targets.run_maintenance();
  base::trim_object_pools();
  state_->calls.trim();
  shrink_own_heap();
  loop_->timers().arm(state_->house_timer, loop_->now() + kHouseKeeping);
}

void Worker::ping(std::function<void()> on_answer) {
  mailbox_->post(std::move(on_answer));
}

void Worker::drain(base::Millis deadline) {
  mailbox_->post([this, deadline] { state_->drain.begin(loop_->now() + deadline); });
}

void Worker::drain_ring() {
  mailbox_->post([this] {
    if (state_->targets.node().convergence_service() != nullptr && !state_->drain.has_begun()) {
      state_->drain.begin(std::nullopt);
    }
  });
}

std::string_view Worker::version() const {
  return stats::kProtocolVersion;
}

bool Worker::stats(std::string_view words, std::string& out) {
  return setup_.host->compose_stats(words, out);
}

bool Worker::administer(const memcache::Request& request, std::string& out) {
  return setup_.host->administer(request, out);
}

void Worker::on_admin_command(std::string_view via, std::string_view client,
                              std::string_view command) {
  base::log_admin_command(*setup_.log, via, client, command);
}

void Worker::look_at_redis_pools(std::function<void(const WorkerPools<pool::RedisPool>&)> look) {
  mailbox_->post([this, look = std::move(look)] { look(state_->targets.redis_pools()); });
}

call::Target* Worker::redis_pool(const std::string& name) {
  const ring::NodeConfig* const node = state_->targets.node().config();
  const bool has_redis_ring = node != nullptr && node->protocol == ring::StoreProtocol::Redis;
  call::Target* const ring = has_redis_ring ? state_->targets.node().find(name) : nullptr;
  return ring != nullptr ? ring : state_->targets.redis_pools().find(name);
}

void Worker::run_user_file_task(front::UserFileTask task,
                                const std::shared_ptr<front::LaterReply>& reply) {
  setup_.host->run_user_file_task(task, reply);
}

void Worker::renew_clock() {
  mailbox_->post([this] { state_->targets.store().read_clock(); });
}

void Worker::on_value_too_large(std::uint64_t value_bytes, std::uint64_t limit_bytes) {
  if (large_value_throttle_.allows(loop_->now())) {
    setup_.log->write(base::LogLevel::Warning, "front",
                      "refused a value that is too large; raise item_size_max, or -I",
                      {{"value_bytes", std::to_string(value_bytes)},
                       {"limit_bytes", std::to_string(limit_bytes)},
                       {"suppressed", std::to_string(large_value_throttle_.suppressed())}});
  }
}

void Worker::on_binary_client(int fd) {
  sockaddr_storage storage{};
  socklen_t size = sizeof(storage);
  std::string host = "unknown";
  if (getpeername(fd, reinterpret_cast<sockaddr*>(&storage), &size) == 0) {
    host = net::Address(reinterpret_cast<const sockaddr*>(&storage), size).to_string();
    host.resize(std::min(host.size(), host.rfind(':')));
  }
  // Logs once for each client host. The list is bounded, because any host can connect.
  if (binary_hosts_.size() < kBinaryHostsMax && binary_hosts_.insert(host).second) {
    setup_.log->write(
        base::LogLevel::Warning, "front",
        "refused a client that speaks memcached's binary protocol; switch it to the text protocol",
        {{"client", host}});
  }
}

base::Micros Worker::pace() {
  // Blocked requests cause no load, however many there are.
  const std::size_t live = state_->calls.live();
  const std::size_t in_flight =
      live - std::min<std::size_t>(live, state_->targets.blocked_requests());
  if (trial_ && trial_->needs_sample(loop_->now()) && (in_flight > 0 || trial_->interval())) {
    step_trial(*trial_);
  }
  const base::Micros interval = loop_->batcher().interval(loop_->now(), in_flight);
  return in_flight > 0 ? std::max(interval, state_->targets.flush_delay()) : interval;
}

/// A running trial replaces the batcher's automatic interval.
void Worker::step_trial(net::WaitTrial& trial) {
  std::uint64_t bytes = 0;
  for (const ServiceSlot& slot : state_->listeners.open()) {
    bytes += slot.service->shared_stats()->bytes_received.get();
  }
  net::Batcher& batcher = loop_->batcher();
  trial.note({.time = loop_->now(),
              .cpu_time = base::thread_cpu_time(),
              .work = bytes,
              .is_waiting = batcher.latest_interval().count() != 0});
  batcher.configure(trial.interval());
}

void Worker::set_verbosity(unsigned level) {
  // As with memcached's -v, a higher level logs more.
  setup_.log->set_level(level == 0   ? base::LogLevel::Notice
                        : level == 1 ? base::LogLevel::Info
                                     : base::LogLevel::Debug);
}

const call::Answerer* Worker::answerer_of(const placement::ServerOptions& server) {
  return &answerers_.keep(
      {.place = server.host + ":" + std::to_string(server.port), .label = server.label});
}

void Worker::on_backend_down(const backend::PoolOptions& pool,
                             const placement::ServerOptions& server) {
  setup_.host->on_backend_down(pool.name, server.label);
}

void Worker::on_connection_lost(const backend::PoolOptions& pool,
                                const placement::ServerOptions& server) {
  setup_.host->on_connection_lost(pool.name, server.label);
}

void Worker::on_layout_outdated(const backend::PoolOptions& pool,
                                const placement::ServerOptions& server, std::string_view error) {
  setup_.host->on_layout_outdated(pool.name, server.label,
                                  std::string(error.substr(0, kRedirectBytesMax)));
}

void Worker::on_backend_failure(const backend::PoolOptions& pool,
                                const placement::ServerOptions& server,
                                const backend::Failure& failure) {
  setup_.host->on_backend_failed(pool.name, server.label, failure);
  if (backend_throttles_.size() > kBackendThrottlesMax) {
    backend_throttles_.clear();
  }
  base::LogThrottle& throttle = backend_throttles_[pool.name + "/" + server.label];
  if (!throttle.allows(loop_->now())) {
    return;
  }
  std::string line = backend::failure_line(pool, server.label, failure);
  line.resize(line.size() - 2);  // Without its line end.
  // Only the reply to a greeting is known to contain no key or value.
  const std::string_view evidence = failure.evidence.substr(0, kEvidenceBytesMax);
  setup_.log->write(base::LogLevel::Warning, "pool", "backend failed",
                    {{"pool", pool.name},
                     {"backend", server.label},
                     {"kind", backend::failure_name(failure.kind)},
                     {"error", line},
                     failure.kind == call::FailureKind::Handshake
                         ? base::LogField("evidence", evidence)
                         : base::LogField("evidence", base::ClientData{evidence}),
                     {"suppressed", std::to_string(throttle.suppressed())}});
}

}  // namespace kvferry::runtime

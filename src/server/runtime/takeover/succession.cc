#include "server/runtime/takeover/succession.h"

#include <algorithm>
#include <chrono>
#include <unistd.h>
#include <utility>
#include <variant>

#include "core/net/listen_address.h"
#include "core/net/listener_registry.h"
#include "server/runtime/takeover/worker_pause.h"
#include "server/runtime/worker/worker_node.h"
#include "store/cache/snapshot_reader.h"

namespace kvferry::runtime {

/// Hint queues that are opened after the convergence hub has received them, because a successor
/// builds its ring node while the predecessor still holds the lock on `hint_dir`. The control
/// thread calls open() before the engine starts, and only the engine calls the rest.
class LateHints final : public convergence::HintQueues {
 public:
  explicit LateHints(ring::ConvergenceOptions options)
      : options_(std::move(options)), queues_(convergence::make_memory_hints(options_)) {}

  /// Opens `hint_dir`. After an error, which it logs, the hints stay in memory.
  void open(base::Log& log) {
    auto opened = convergence::open_hints(options_, log);
    if (opened) {
      queues_ = std::move(opened).value();
    } else {
      log.write(base::LogLevel::Error, "takeover",
                "cannot use hint_dir, so hints stay in memory until the next start",
                {{"error", opened.error().text()}});
    }
  }

  void add(const std::string& peer, std::string_view key, const convergence::Version& version,
           std::int64_t unix_ms) override {
    queues_->add(peer, key, version, unix_ms);
  }
  Batch peek(const std::string& peer, std::size_t count_max) const override {
    return queues_->peek(peer, count_max);
  }
  void acknowledge(const std::string& peer, std::uint64_t end) override {
    queues_->acknowledge(peer, end);
  }
  void forget(const std::string& peer) override { queues_->forget(peer); }
  void expire(std::int64_t unix_ms) override { queues_->expire(unix_ms); }
  std::uint64_t bytes(const std::string& peer) const override { return queues_->bytes(peer); }
  convergence::HintCounters counters() const override { return queues_->counters(); }

 private:
  const ring::ConvergenceOptions options_;
  std::unique_ptr<convergence::HintQueues> queues_;
};

namespace {

/// The predecessor may spend its `takeover_timeout` on each of this many steps without sending.
constexpr int kSilentStepsMax = 4;
/// Its `takeover_timeout` may also be longer than this process's.
constexpr base::Seconds kSilenceMargin{10};
constexpr base::Millis kFirstLookupPoll{2};

base::Error takeover_error(const base::Error& error) {
  return {error.code(), "cannot take over from the running process: " + error.text()};
}

base::Error broken_items(const store::SnapshotReader& reader) {
  const auto& error = reader.error();
  return {base::ErrorCode::InvalidInput,
          "the store's items are unreadable: " + (error ? error->text : std::string())};
}

/// A ring fails the requests for a peer to which it has no connection yet.
bool is_connecting_to_peers(const TakeoverContext& context) {
  if (!context.running.node) {
    return false;
  }
  const auto is_done =
      ask_workers(context.workers, context.process().takeover_timeout,
                  [](const Worker::Parts& parts) { return !parts.node.is_connecting(); });
  return is_done && !*is_done;
}

/// `endpoint` is a config::Endpoint or a ring::NodeAddress.
template <typename Endpoint>
bool is_inherited(const Endpoint& endpoint) {
  const auto address = endpoint.path.empty()
                           ? net::resolve_listen_address(endpoint.host, endpoint.port)
                           : net::Address::from_path(endpoint.path);
  return address && net::ListenerRegistry::of_process().inherited_count(*address) != 0;
}

/// Whether this process has inherited a listener for clients, and so replaces the predecessor. The
/// admin server and the console do not count, because unrelated instances have the same defaults
/// for them. A ring node also needs the peer port, because the client port of one ring may be the
/// peer port of another. If its first ports are another node's ports for clients, then its
/// last one tells the two apart.
bool inherits_service(const Configuration& own) {
  const auto is_new = [](const auto& address) {
    return address.is_set() && !is_inherited(address);
  };
  if (own.node && (is_new(own.node->peer_listen) || is_new(own.node->sentinel_listen) ||
                   is_new(own.node->primary_listen) || is_new(own.node->cluster_listen))) {
    return false;
  }
  const auto inherits_listener = [](const auto& owner) {
    return std::ranges::any_of(owner.listeners, [](const config::ListenerOptions& listener) {
      return is_inherited(listener.endpoint);
    });
  };
  const config::ProcessOptions& process = own.model.process;
  return std::ranges::any_of(own.model.pools, inherits_listener) ||
         std::ranges::any_of(process.routes, inherits_listener) ||
         (process.lua && inherits_listener(*process.lua));
}

}  // namespace

Succession::Succession(const TakeoverContext& context, Hooks hooks)
    : context_(context),
      hooks_(std::move(hooks)),
      resume_timer_(net::Timer::Callback::to<&Succession::resume_when_resolved>(this)) {}

Succession::~Succession() {
  net::ListenerRegistry::of_process().abandon_inheriting();
}

base::Result<void> Succession::begin() {
  const config::ProcessOptions& process = context_.process();
  if (process.takeover_socket.empty()) {
    return context_.store.load_snapshot();
  }
  auto channel = takeover::Channel::connect(
      process.takeover_socket, kSilentStepsMax * process.takeover_timeout + kSilenceMargin);
  if (!channel) {
    return base::Error(channel.error().code(), "takeover_socket: " + channel.error().text());
  }
  predecessor_ = std::move(channel).value();
  if (!is_under_way()) {
    return context_.store.load_snapshot();
  }
  if (const auto received = receive_listeners(); !received) {
    if (received.error().code() != base::ErrorCode::NotFound || offer_.listeners != 0) {
      return takeover_error(received.error());
    }
    predecessor_.close();  // It has shut down before its offer, as in a quick restart.
    return context_.store.load_snapshot();
  }
  if (auto checked = check_predecessor(); !checked) {
    return checked;
  }
  context_.store.expect_snapshot_lock(offer_.snapshot_path);
  context_.options.on_step_for_test("listeners");
  return {};
}

base::Result<void> Succession::receive_listeners() {
  if (auto sent = predecessor_.send(takeover::Hello{}); !sent) {
    return sent;
  }
  context_.options.on_step_for_test("hello");
  auto offer = predecessor_.expect<takeover::Offer>();
  if (!offer) {
    return std::move(offer).error();
  }
  offer_ = std::move(offer->body);
  snapshot_lock_ = std::move(offer->descriptor);
  if (offer_.version < takeover::kOldestVersion || offer_.version > takeover::kNewestVersion) {
    return takeover::unexpected_message();
  }
  for (std::uint64_t i = 0; i < offer_.listeners; ++i) {
    auto listener = predecessor_.expect<takeover::Listener>();
    if (!listener) {
      return std::move(listener).error();
    }
    if (!listener->descriptor.is_set()) {
      return takeover::unexpected_message();
    }
    net::ListenerRegistry::of_process().inherit(std::move(listener->descriptor));
  }
  return {};
}

/// Refuses to take over from an unrelated process. The new process decides, so that the rule also
/// protects a predecessor of an earlier release.
base::Result<void> Succession::check_predecessor() const {
  const pid_t pid = predecessor_.peer_pid();
  if (context_.options.is_predecessor(pid) || inherits_service(context_.running)) {
    return {};
  }
  return base::Error(
      base::ErrorCode::Refused,
      "takeover_socket: " + context_.process().takeover_socket + " belongs to process " +
          std::to_string(pid) +
          ", which has another configuration file and other listeners. To run both, give the new "
          "process its own takeover_socket, ports, log file and data directories; to replace the "
          "running one, stop it first");
}

base::Result<std::unique_ptr<convergence::HintQueues>> Succession::open_hints(
    const ring::ConvergenceOptions& options) {
  if (!is_under_way() || !offer_.is_exclusive) {
    return convergence::open_hints(options, log());
  }
  auto hints = std::make_unique<LateHints>(options);
  late_hints_ = hints.get();
  return std::unique_ptr<convergence::HintQueues>(std::move(hints));
}

base::Result<void> Succession::commit(const std::vector<ListenerPlan>& listeners) {
  if (!is_under_way()) {
    return {};
  }
  takeover::Prepared prepared;
  for (const ListenerPlan& listener : listeners) {
    if (listener.service.tls == nullptr) {
      prepared.listeners.push_back(listener.address.to_string());
    }
  }
  base::Result<void> step = predecessor_.send(prepared);
  if (step) {
    context_.options.on_step_for_test("prepared");
    step = receive_state();
  }
  if (step) {
    step = context_.durable.open_prepared();
  }
  if (step) {
    context_.options.on_step_for_test("end");
    context_.options.on_committing();
    step = context_.is_interrupted()
               ? base::Error(base::ErrorCode::Refused, "the new process was asked to shut down")
               : predecessor_.send(takeover::Commit{});
  }
  if (!step) {
    return takeover_error(step.error());
  }
  awaits_resume_ = true;
  surplus_listeners_ = net::ListenerRegistry::of_process().finish_inheriting();
  context_.store.adopt_snapshot_lock(snapshot_lock_.release());
  // The predecessor sends nothing more, and closes the channel when its engine has stopped.
  while (offer_.is_exclusive) {
    if (const auto end = predecessor_.receive();
        !end && end.error().code() != base::ErrorCode::TimedOut) {
      break;
    }
    if (context_.is_interrupted()) {
      return takeover_error({base::ErrorCode::Refused, "the new process was asked to shut down"});
    }
    log().write(base::LogLevel::Error, "takeover",
                "the predecessor has not ended, and this process serves nothing until it has; "
                "kill it if it hangs");
    log().flush();
  }
  if (late_hints_ != nullptr) {
    late_hints_->open(log());
  }
  predecessor_.close();
  gate_ = std::make_unique<AcceptGate>(context_.workers);
  return {};
}

base::Result<void> Succession::receive_state() {
  store::SnapshotLoader loader(context_.store.items(), context_.store.clock().now());
  store::SnapshotReader reader(loader);
  for (;;) {
    auto next = predecessor_.receive();
    if (!next) {
      return std::move(next).error();
    }
    if (const auto* const items = std::get_if<takeover::Items>(&next->body)) {
      if (!reader.take(items->bytes)) {
        return broken_items(reader);
      }
      context_.options.on_step_for_test("items");
    } else if (auto* const client = std::get_if<takeover::Client>(&next->body);
               client != nullptr && next->descriptor.is_set()) {
      clients_.push_back({std::move(next->descriptor), std::move(client->state)});
      context_.options.on_step_for_test("client");
    } else if (const auto* const end = std::get_if<takeover::End>(&next->body)) {
      apply_end({*end, std::move(next->descriptor)});
      items_ = loader.counts();
      return reader.finish() ? check_items(items_) : broken_items(reader);
    } else {
      return takeover::unexpected_message();
    }
  }
}

/// Refuses the upgrade if items were lost in the transfer. Only an evicting store may drop those
/// for which it has no memory.
base::Result<void> Succession::check_items(const store::SnapshotCounts& counts) const {
  const std::uint64_t lost =
      counts.too_large + (context_.process().store.is_evicting ? 0 : counts.no_memory);
  if (lost == 0 || !context_.uses_store()) {
    return {};
  }
  return base::Error(base::ErrorCode::Exhausted,
                     std::to_string(lost) +
                         " items do not fit the new limits of 'store'; raise them, or restart "
                         "kvferry to drop the items");
}

void Succession::apply_end(takeover::Received<takeover::End> end) {
  context_.clients.skip_ids_up_to(end.body.last_client_id);
  requester_ = takeover::Channel(std::move(end.descriptor), base::Millis(0));
  if (end.body.flush_at_ms != 0) {
    context_.store.items().flush(
        base::Instant::from_millis(static_cast<std::int64_t>(end.body.flush_at_ms)),
        context_.store.clock().now());
  }
}

void Succession::resume() {
  if (!std::exchange(awaits_resume_, false)) {
    return;
  }
  gate_->close();
  resolve_deadline_ = std::chrono::steady_clock::now() + context_.process().takeover_timeout;
  context_.control.loop->post([this] { resume_when_resolved(); });
}

void Succession::resume_when_resolved() {
  net::Loop& loop = *context_.control.loop;
  if (loop.now() < resolve_deadline_ &&
      (hooks_.is_resolving() || is_connecting_to_peers(context_))) {
    loop.timers().arm(resume_timer_, loop.now() + kFirstLookupPoll);
    return;
  }
  hooks_.publish();  // The latest addresses may still wait for their batch.
  log().write(
      base::LogLevel::Notice, "takeover", "took over from the predecessor",
      {{"clients", std::to_string(clients_.size())}, {"items", std::to_string(items_.stored)}});
  if (const std::uint64_t evicted = context_.store.items().snapshot().evictions + items_.no_memory;
      evicted != 0) {
    log().write(base::LogLevel::Warning, "takeover",
                "evicted items that did not fit into the store's memory",
                {{"evicted", std::to_string(evicted)}});
  }
  context_.store.report_lost_flash_items(items_);
  distribute_clients(context_.workers, std::move(clients_), log());
  std::exchange(gate_, nullptr)->open();
  distribute_surplus_listeners(context_.workers, std::move(surplus_listeners_));
  if (requester_.is_open()) {
    // The upgrade has succeeded even if the requester has not waited for it.
    [[maybe_unused]] const base::Result<void> sent =
        requester_.send(takeover::Serving{.pid = static_cast<std::uint64_t>(getpid())});
    requester_.close();
  }
}

}  // namespace kvferry::runtime

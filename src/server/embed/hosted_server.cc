// HostedServer: the Server of the public interface. It runs a runtime::Server on a control thread,
// and passes calls from other threads to it.
//
//   New --start(), run()--> Starting --> Running --drained--> Stopped
//    |                          \--error---------------------> ^
//    \--stop()-------------------------------------------------/
#include <condition_variable>
#include <cstdint>
#include <kvferry/server.h>
#include <mutex>
#include <optional>
#include <pthread.h>
#include <thread>
#include <utility>

#include "core/admin/metrics_model.h"
#include "server/embed/callback_thread.h"
#include "server/embed/completion.h"
#include "server/embed/dispatcher_set.h"
#include "server/embed/errors.h"
#include "server/embed/event_hub.h"
#include "server/embed/health_watch.h"
#include "server/embed/local_client.h"
#include "server/embed/local_sessions.h"
#include "server/embed/program_hooks.h"
#include "server/embed/seed_poller.h"
#include "server/embed/signal_mask.h"

namespace kvferry::embed {
namespace {

constexpr base::Millis kSeedIntervalMin{10};
constexpr base::Millis kSeedIntervalMax = std::chrono::hours(24);

Error not_running() {
  return {ErrorCode::WrongState, "the server is not running"};
}

base::Result<void> check_options(const Options& options) {
  if (options.yaml.empty() == options.file.empty()) {
    return base::Error(base::ErrorCode::InvalidInput,
                       "set exactly one of Options::yaml and Options::file");
  }
  if (options.seed_interval < kSeedIntervalMin || options.seed_interval > kSeedIntervalMax) {
    return base::Error(base::ErrorCode::InvalidInput,
                       "Options::seed_interval must be from 10 ms to 24 hours");
  }
  return {};
}

/// Refuses the settings that would affect the embedding program, or would have no effect.
base::Result<void> check_embeddable(const Options& options, const runtime::Configuration& loaded) {
  const config::ProcessOptions& process = loaded.model.process;
  const char* problem = nullptr;
  if (!process.run_as.empty() || !process.takeover_socket.empty()) {
    problem = "'run_as' and 'takeover_socket' affect the whole process; remove them";
  } else if (process.watch && options.file.empty()) {
    problem = "'watch' needs a configuration file; remove it, and call reload()";
  } else if (options.seed_provider != nullptr &&
             (!loaded.node || loaded.node->seed_provider != ring::SeedProvider::Simple)) {
    problem = "Options::seed_provider needs a ring node without another 'dyn_seed_provider'";
  }
  if (problem != nullptr) {
    return base::Error(base::ErrorCode::Unsupported, problem);
  }
  return {};
}

class HostedServer final : public Server {
 public:
  explicit HostedServer(Options options);
  HostedServer(runtime::ServerOptions options, ProgramHooks hooks)
      : runtime_options_(std::move(options)), hooks_(std::move(hooks)), owns_process_(true) {}
  ~HostedServer() override;
  HostedServer(const HostedServer&) = delete;
  HostedServer& operator=(const HostedServer&) = delete;

  Status start() override;
  Status run() override;
  Status stop() override;
  Status reload() override { return reload_with(std::nullopt); }
  Status reload(std::string yaml) override { return reload_with(std::move(yaml)); }
  Result<std::vector<Listener>> listeners() override;
  Result<std::unique_ptr<Client>> connect(const std::string& name, Protocol protocol) override;
  Result<std::string> statistics(StatisticsFormat format) override;
  std::unique_ptr<Subscription> subscribe(std::size_t capacity) override {
    return events_.subscribe(capacity);
  }

 private:
  enum class State : std::uint8_t { New, Starting, Running, Stopped };

  /// Requires: mutex_ is held.
  Status leave_new_state();
  Status reload_with(std::optional<std::string> yaml);
  /// Runs `work` on the control thread, and waits for its result.
  template <typename T>
  Result<T> on_control(std::function<Result<T>()> work);

  // These run on the control thread.
  Status control();
  base::Result<void> open_parts();
  base::Result<void> start_runtime();
  void connect_runtime();
  void announce_running();
  base::Result<void> ensure_callback_thread();

  const Options options_{};
  runtime::ServerOptions runtime_options_;
  const ProgramHooks hooks_{};
  const bool owns_process_ = false;
  EventHub events_;

  // These belong to the control thread.
  std::unique_ptr<CallbackThread> callbacks_;  // Null until something needs it.
  std::unique_ptr<SeedPoller> seeds_;
  DispatcherSet dispatchers_;
  HealthWatch health_{events_};
  LocalSessions sessions_;
  std::unique_ptr<runtime::Server> runtime_;

  std::mutex mutex_;  // It guards the members below.
  std::condition_variable state_changed_;
  State state_ = State::New;
  bool is_stop_requested_ = false;
  Status outcome_ = kOk;                   // Set when the server stops.
  std::shared_ptr<net::Mailbox> mailbox_;  // The control thread's mailbox; null before Running.
  std::thread thread_;                     // Only start() uses one.
};

HostedServer::HostedServer(Options options) : options_(std::move(options)) {
  if (options_.file.empty()) {
    runtime_options_.config.text = options_.yaml;
  } else {
    runtime_options_.config.paths = {options_.file};
  }
  runtime_options_.clients_max = options_.clients_max;
  runtime_options_.diagnostics = [this](std::string_view text) {
    events_.publish_log(text);
    return true;
  };
}

HostedServer::~HostedServer() {
  static_cast<void>(stop());
  // Wait here, because stop() does not wait when it runs on the callback thread of another server.
  std::unique_lock lock(mutex_);
  state_changed_.wait(lock, [this] { return state_ == State::Stopped; });
  if (thread_.joinable()) {
    thread_.join();
  }
}

Status HostedServer::leave_new_state() {
  if (state_ != State::New) {
    return Error{ErrorCode::WrongState, "a server runs only once; create another one"};
  }
  state_ = State::Starting;
  return kOk;
}

Status HostedServer::start() {
  std::unique_lock lock(mutex_);
  if (Status left = leave_new_state(); !left) {
    return left;
  }
  {
    const SignalMask mask(SignalMask::Scope::All);
    thread_ = std::thread([this] {
      pthread_setname_np(pthread_self(), "kvf-control");
      static_cast<void>(control());  // stop() returns the outcome.
    });
  }
  state_changed_.wait(lock, [this] { return state_ != State::Starting; });
  return outcome_;
}

Status HostedServer::run() {
  std::unique_lock lock(mutex_);
  if (Status left = leave_new_state(); !left) {
    return left;
  }
  lock.unlock();
  if (owns_process_) {
    return control();
  }
  const SignalMask mask(SignalMask::Scope::Own);
  return control();
}

Status HostedServer::stop() {
  std::unique_lock lock(mutex_);
  if (state_ == State::New) {
    state_ = State::Stopped;
    events_.publish({.kind = EventKind::Stopped});
  }
  // A second request would cut the drain short.
  if (!std::exchange(is_stop_requested_, true) && state_ == State::Running) {
    mailbox_->post([this] {
      if (!runtime_->is_draining()) {
        runtime_->request_drain();
      }
    });
  }
  if (CallbackThread::is_current() || SeedPoller::is_current()) {
    return kOk;
  }
  state_changed_.wait(lock, [this] { return state_ == State::Stopped; });
  if (thread_.joinable()) {
    thread_.join();
  }
  return outcome_;
}

template <typename T>
Result<T> HostedServer::on_control(std::function<Result<T>()> work) {
  std::unique_lock lock(mutex_);
  const std::shared_ptr<net::Mailbox> mailbox = mailbox_;
  lock.unlock();
  if (mailbox == nullptr) {
    return not_running();
  }
  return wait_for<T>([&](typename Completion<T>::Callback done) {
    mailbox->post([completion = std::make_shared<Completion<T>>(std::move(done), not_running),
                   work = std::move(work)] { completion->complete(work()); });
  });
}

Status HostedServer::reload_with(std::optional<std::string> yaml) {
  if (yaml && options_.yaml.empty()) {
    return Error{ErrorCode::Unsupported,
                 "the server reads its configuration from a file; change that, and call reload()"};
  }
  return on_control<std::monostate>([this, yaml = std::move(yaml)]() -> Status {
    return runtime_->is_draining() ? not_running() : public_status(runtime_->reload_now(yaml));
  });
}

Result<std::vector<Listener>> HostedServer::listeners() {
  return on_control<std::vector<Listener>>([this] { return describe_listeners(*runtime_); });
}

Result<std::unique_ptr<Client>> HostedServer::connect(const std::string& name, Protocol protocol) {
  using Connected = Result<std::unique_ptr<Client>>;
  return on_control<std::unique_ptr<Client>>([this, name, protocol]() -> Connected {
    if (runtime_->is_draining()) {
      return not_running();
    }
    if (const auto started = ensure_callback_thread(); !started) {
      return public_error(started.error());
    }
    Result<net::Fd> socket = sessions_.open(*runtime_, name, protocol);
    if (!socket) {
      return socket.error();
    }
    return make_local_client(*callbacks_, std::move(socket).value(), protocol);
  });
}

Result<std::string> HostedServer::statistics(StatisticsFormat format) {
  return on_control<std::string>([this, format] {
    const admin::MetricsModel metrics = runtime_->collect_metrics();
    return format == StatisticsFormat::Json ? admin::compose_state_json(metrics)
                                            : admin::compose_metrics(metrics);
  });
}

Status HostedServer::control() {
  base::Result<void> result = start_runtime();
  if (result) {
    hooks_.on_started(*runtime_);
    announce_running();
    result = runtime_->run();
  } else {
    hooks_.on_failed(runtime_.get(), result.error());
  }
  if (runtime_ != nullptr) {
    hooks_.on_closing();
  }
  // This fails the calls that wait for the control thread, so the other threads can then end.
  runtime_.reset();
  sessions_ = {};
  seeds_.reset();
  callbacks_.reset();
  events_.publish({.kind = EventKind::Stopped, .text = result ? "" : result.error().text()});
  const std::scoped_lock lock(mutex_);
  outcome_ = public_status(result);
  state_ = State::Stopped;
  state_changed_.notify_all();
  return outcome_;
}

base::Result<void> HostedServer::open_parts() {
  if (auto valid = check_options(options_); !valid) {
    return valid;
  }
  for (const auto& [name, dispatcher] : options_.dispatchers) {
    if (auto started = ensure_callback_thread(); !started) {
      return started;
    }
    if (auto added = dispatchers_.add(*callbacks_, name, dispatcher); !added) {
      return added;
    }
  }
  if (options_.seed_provider != nullptr) {
    seeds_ = std::make_unique<SeedPoller>(options_.seed_provider, options_.seed_interval);
    runtime_options_.open_seed_provider = [this](const ring::ProviderContext& context,
                                                 const ring::NodeConfig& node) {
      return seeds_->open(context, node);
    };
  }
  return {};
}

base::Result<void> HostedServer::start_runtime() {
  if (auto opened = owns_process_ ? base::Result<void>() : open_parts(); !opened) {
    return opened;
  }
  connect_runtime();
  auto opened = runtime::Server::open(std::move(runtime_options_));
  if (!opened) {
    return std::move(opened).error();
  }
  runtime_ = std::move(opened).value();
  dispatchers_.configure(runtime_->config());
  if (auto accepted = hooks_.on_opened(*runtime_); !accepted) {
    return accepted;
  }
  return runtime_->start();
}

void HostedServer::connect_runtime() {
  runtime_options_.config.adapt = [this](runtime::Configuration& loaded) {
    const auto usable = owns_process_ ? base::Result<void>() : check_embeddable(options_, loaded);
    return usable ? dispatchers_.resolve(loaded) : usable;
  };
  runtime_options_.on_reloaded = [this](const std::string& error) {
    dispatchers_.configure(runtime_->config());
    events_.publish(
        {.kind = error.empty() ? EventKind::Reloaded : EventKind::ReloadFailed, .text = error});
  };
  runtime_options_.on_peer_state = [this](const std::string& address, bool is_up) {
    health_.on_peer_state(address, is_up);
  };
  runtime_options_.on_tick = [this] {
    sessions_.hand_over(*runtime_);
    health_.sample_backends(runtime_->pools());
  };
}

void HostedServer::announce_running() {
  const std::scoped_lock lock(mutex_);
  mailbox_ = runtime_->control_loop().mailbox();
  state_ = State::Running;
  if (is_stop_requested_) {
    runtime_->request_drain();
  }
  events_.publish({.kind = EventKind::Started});
  state_changed_.notify_all();
}

base::Result<void> HostedServer::ensure_callback_thread() {
  if (callbacks_ != nullptr) {
    return {};
  }
  auto started = CallbackThread::start();
  if (!started) {
    return std::move(started).error();
  }
  callbacks_ = std::move(started).value();
  return {};
}

}  // namespace

std::unique_ptr<Server> create_program_server(runtime::ServerOptions options, ProgramHooks hooks) {
  return std::make_unique<HostedServer>(std::move(options), std::move(hooks));
}

}  // namespace kvferry::embed

namespace kvferry {

std::unique_ptr<Server> Server::create(Options options) {
  return std::make_unique<embed::HostedServer>(std::move(options));
}

}  // namespace kvferry

// Hub is the state about convergence that all threads of one node share, and their way to reach the
// replication engine, which runs on the first worker. The Hub also distributes the engine's
// Routing, which tells the workers which requests must go through the engine.
//
// Threads: Any thread may call a function, unless its comment says otherwise.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "core/base/log.h"
#include "core/base/result.h"
#include "core/net/mailbox.h"
#include "ring/engine/engine.h"
#include "ring/service/split_samples.h"
#include "ring/stores/scripts/script_catalog.h"

namespace kvferry::convergence {

class EngineRunner;

/// Hub::report() and Hub::command() block the control thread for at most this long while they wait
/// for the replication engine.
inline constexpr base::Millis kEngineAnswerTimeMax{2'000};

class Hub : public std::enable_shared_from_this<Hub> {
 public:
  /// A function that runs on the first worker. Its argument is null if the replication engine has
  /// not started yet or has stopped.
  using Task = std::function<void(EngineRunner*)>;
  /// Receives each new Routing. A subscriber is called with the Hub's lock held, so it may only
  /// post the Routing to its own thread.
  using Subscriber = std::function<void(const Routing&)>;

  /// `log` must outlive the hub. `workers` is the number of WorkerServices that will use the hub.
  Hub(base::Log& log, std::unique_ptr<HintQueues> hints, std::size_t workers)
      : log_(log), hints_(std::move(hints)), busy_workers_(workers), serving_workers_(workers) {}

  base::Log& log() const noexcept { return log_; }
  /// Returns the queues of writes that peers have missed. Only the first worker may use the queues.
  HintQueues& hints() const noexcept { return *hints_; }
  ScriptCatalog& scripts() noexcept { return scripts_; }
  SplitSamples& split_samples() noexcept { return split_samples_; }

  /// Registers the running engine and its thread's mailbox. The first worker calls this function
  /// when the engine starts, and again with null arguments when the engine stops.
  void set_runner(EngineRunner* runner, std::shared_ptr<net::Mailbox> mailbox);
  /// Runs `task` on the first worker. Returns false, and drops `task`, if no engine is running.
  bool post(Task task);

  /// Registers `subscriber`, which receives the current Routing at once, and then each later
  /// Routing.
  void subscribe(Subscriber subscriber);
  void publish(const Routing& routing);

  /// report() and command() block until the replication engine has answered, so a worker thread
  /// must not call them. If the engine does not answer within kEngineAnswerTimeMax, report()
  /// returns the previous report, and command() fails.
  Report report();
  base::Result<void> command(const OperatorCommand& command);

  /// Each worker calls this function once when it has stopped. The first worker keeps the
  /// replication engine running until all other workers have done so.
  void on_worker_stopped() noexcept { --busy_workers_; }
  bool is_last_worker() const noexcept { return busy_workers_ <= 1; }
  /// Each stopping worker calls this function once, when the worker has answered its last client.
  void on_clients_answered() noexcept { --serving_workers_; }
  bool has_clients() const noexcept { return serving_workers_ != 0; }
  /// The flag is set when this stopping node has transferred the leadership of its ranges to its
  /// peers, or has given up waiting for that.
  void set_drained(bool is_drained) noexcept { is_drained_ = is_drained; }
  bool is_drained() const noexcept { return is_drained_; }

 private:
  template <typename Answer>
  std::optional<Answer> ask(
      std::function<void(EngineRunner&, std::function<void(Answer)>)> question);

  base::Log& log_;
  std::unique_ptr<HintQueues> hints_;
  ScriptCatalog scripts_;
  SplitSamples split_samples_;
  std::atomic<std::size_t> busy_workers_;
  std::atomic<std::size_t> serving_workers_;
  std::atomic<bool> is_drained_{false};
  /// The running engine, or null. Only the first worker uses this pointer.
  EngineRunner* runner_ = nullptr;

  std::mutex mutex_;
  std::shared_ptr<net::Mailbox> mailbox_;
  std::vector<Subscriber> subscribers_;
  Routing routing_;
  Report last_report_;
};

}  // namespace kvferry::convergence

// Hub: what the threads of one node share about convergence, and how they reach its engine.
// The engine versions the node's keys and repairs replicas, and runs on the first worker. The
// routing tells the workers which requests must go through it.
//
// Threads: any, unless a function says otherwise.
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
#include "ring/stores/scripts/script_catalog.h"

namespace kvferry::convergence {

class EngineRunner;

/// The control thread waits this long for the first worker.
inline constexpr base::Millis kEngineAnswerTimeMax{2'000};

class Hub : public std::enable_shared_from_this<Hub> {
 public:
  /// Runs on the first worker, and receives null if the engine has not started or has stopped.
  using Task = std::function<void(EngineRunner*)>;
  /// Called with the lock held, so it may only post the routing to its own thread.
  using Subscriber = std::function<void(const Routing&)>;

  /// `log` outlives the hub. `workers` is the number of WorkerServices that will use it.
  Hub(base::Log& log, std::unique_ptr<HintQueues> hints, std::size_t workers)
      : log_(log), hints_(std::move(hints)), busy_workers_(workers), serving_workers_(workers) {}

  base::Log& log() const noexcept { return log_; }
  /// Only for the first worker.
  HintQueues& hints() const noexcept { return *hints_; }
  ScriptCatalog& scripts() noexcept { return scripts_; }

  /// The first worker calls it when its engine starts, and with null when that stops.
  void set_runner(EngineRunner* runner, std::shared_ptr<net::Mailbox> mailbox);
  /// Returns false, and drops `task`, if no engine runs.
  bool post(Task task);

  /// `subscriber` receives the present routing and every later one.
  void subscribe(Subscriber subscriber);
  void publish(const Routing& routing);

  /// These two block the calling thread, which must not be a worker.
  /// If the engine does not answer in time, report() returns the previous report and command()
  /// fails.
  Report report();
  base::Result<void> command(const OperatorCommand& command);

  /// The engine stops only when every other worker has called on_worker_stopped().
  void on_worker_stopped() noexcept { --busy_workers_; }
  bool is_last_worker() const noexcept { return busy_workers_ <= 1; }
  /// Each stopping worker calls it once, when it has answered its last client.
  void on_clients_answered() noexcept { --serving_workers_; }
  bool has_clients() const noexcept { return serving_workers_ != 0; }
  /// Set when the peers know that this node is stopping, and have taken its ranges over.
  void set_drained(bool is_drained) noexcept { is_drained_ = is_drained; }
  bool is_drained() const noexcept { return is_drained_; }

 private:
  template <typename Answer>
  std::optional<Answer> ask(std::function<Answer(Engine&)> question);

  base::Log& log_;
  std::unique_ptr<HintQueues> hints_;
  ScriptCatalog scripts_;
  std::atomic<std::size_t> busy_workers_;
  std::atomic<std::size_t> serving_workers_;
  std::atomic<bool> is_drained_{false};
  EngineRunner* runner_ = nullptr;  // Used only on the first worker.

  std::mutex mutex_;
  std::shared_ptr<net::Mailbox> mailbox_;
  std::vector<Subscriber> subscribers_;
  Routing routing_;
  Report last_report_;
};

}  // namespace kvferry::convergence

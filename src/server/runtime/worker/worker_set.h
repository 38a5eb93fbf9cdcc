// WorkerSet: starts the worker threads, and drains them in the right order.
//
// Threads: control. Once start() has returned, any thread may call all() and engine_name().
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/model.h"
#include "core/base/clock.h"
#include "core/base/result.h"
#include "server/runtime/worker/worker.h"

namespace kvferry::runtime {

class WorkerSet {
 public:
  struct MemoryLimit {
    std::uint64_t bytes = 0;
    std::string warning;  // Empty if `bytes` is the configured limit.
  };

  /// Takes the number of workers and their I/O engine from `process`. No thread starts yet.
  /// The automatic number follows the CPUs, the cgroup's CPU quota and the memory limit.
  explicit WorkerSet(const config::ProcessOptions& process);

  /// Returns the limit to enforce. It is above `configured_bytes` if the idle workers alone would
  /// use that up, because every request would then be refused.
  MemoryLimit fit_memory_limit(std::uint64_t configured_bytes) const;
  /// Starts the workers with `setup`, whose index and loop options it fills in. After an error,
  /// those that did start run until stop().
  base::Result<void> start(Worker::Setup setup);
  /// Tells the workers to finish their requests and end. They close whatever is still open after
  /// `timeout`. A later call sets a new timeout.
  void drain(base::Millis timeout);
  /// Records that a worker has ended. Returns true if it was the last one.
  bool on_worker_ended();
  /// Closes all connections of workers that still run, and waits for every thread to end.
  void stop();

  /// Returns the configured number of workers, even before start().
  std::size_t count() const { return count_; }
  const std::vector<std::unique_ptr<Worker>>& all() const { return workers_; }
  /// Returns the name of the I/O engine, io_uring or epoll. start() must have succeeded.
  std::string_view engine_name() const { return workers_.front()->engine_name(); }

 private:
  const std::size_t count_;
  const net::LoopOptions loop_options_;
  std::vector<std::unique_ptr<Worker>> workers_;
  std::size_t running_ = 0;
  // With scripts, the first worker drives backend connections that the others use.
  bool first_ends_last_ = false;
  std::optional<base::Millis> drain_timeout_;  // Set once draining has begun.
};

}  // namespace kvferry::runtime

#include "server/runtime/worker/worker_set.h"

#include <algorithm>
#include <bit>
#include <sched.h>
#include <string>

#include "core/base/slab_pool.h"
#include "server/runtime/worker/cpu_quota.h"
#include "server/stats/version.h"

namespace kvferry::runtime {
namespace {

constexpr std::uint64_t kMebibyte = std::uint64_t{1} << 20;
/// A worker that serves requests holds one slab for each of its pools of buffers and objects.
constexpr std::uint64_t kWorkerSlabBytes = 7 * base::kSlabBytes;
/// The receive buffers of io_uring may use a worker's share of the memory limit divided by this.
constexpr std::uint64_t kReceiveShareDivisor = 8;
constexpr std::size_t kReceiveBuffersMin = 16;
constexpr std::uint64_t kWorkerBytesMin =
    kWorkerSlabBytes + kReceiveBuffersMin * net::kRingBufferBytes;

std::size_t available_cpus() {
  cpu_set_t set;
  CPU_ZERO(&set);
  if (sched_getaffinity(0, sizeof(set), &set) == 0) {
    return static_cast<std::size_t>(std::max(1, CPU_COUNT(&set)));
  }
  return 1;
}

net::Io engine_of(config::IoEngine io) {
  switch (io) {
    case config::IoEngine::Auto:
      return net::Io::Auto;
    case config::IoEngine::Uring:
      return net::Io::Uring;
    case config::IoEngine::Epoll:
      return net::Io::Epoll;
  }
  return net::Io::Auto;
}

std::size_t automatic_worker_count(std::uint64_t memory_limit_bytes) {
  std::size_t count = available_cpus();
  count = std::min(count, read_cpu_quota().value_or(count));
  if (memory_limit_bytes != 0) {
    // At least half of the limit remains for requests.
    count = std::clamp<std::size_t>(memory_limit_bytes / (2 * kWorkerBytesMin), 1, count);
  }
  return count;
}

net::LoopOptions loop_options_of(const config::ProcessOptions& process, std::size_t workers) {
  net::LoopOptions options{.io = engine_of(process.io)};
  if (process.memory_limit_bytes != 0) {
    const std::uint64_t bytes = process.memory_limit_bytes / workers / kReceiveShareDivisor;
    options.receive_buffers = std::clamp<std::size_t>(std::bit_floor(bytes / net::kRingBufferBytes),
                                                      kReceiveBuffersMin, options.receive_buffers);
  }
  return options;
}

}  // namespace

WorkerSet::WorkerSet(const config::ProcessOptions& process)
    : count_(process.workers == 0 ? automatic_worker_count(process.memory_limit_bytes)
                                  : process.workers),
      loop_options_(loop_options_of(process, count_)) {}

WorkerSet::MemoryLimit WorkerSet::fit_memory_limit(std::uint64_t configured_bytes) const {
  const std::uint64_t needed =
      count_ * (kWorkerSlabBytes + loop_options_.receive_buffers * net::kRingBufferBytes);
  if (configured_bytes == 0 || configured_bytes >= needed) {
    return {.bytes = configured_bytes, .warning = {}};
  }
  const std::uint64_t mebibytes = (needed + kMebibyte - 1) / kMebibyte;
  return {.bytes = mebibytes * kMebibyte,
          .warning = "'memory_limit' is too small for " + std::to_string(count_) +
                     " workers, whose buffers count against it, so " + std::to_string(mebibytes) +
                     "mb is used; raise it, or start with fewer workers"};
}

base::Result<void> WorkerSet::start(Worker::Setup setup) {
  first_ends_last_ = setup.scripts != nullptr;
  setup.loop = loop_options_;
  for (setup.index = 0; setup.index < count_; ++setup.index) {
    workers_.push_back(std::make_unique<Worker>(setup));
    if (auto started = workers_.back()->start(); !started) {
      workers_.pop_back();
      return started;
    }
    ++running_;
  }
  setup.log->write(base::LogLevel::Notice, "app", "started",
                   {{"version", stats::kVersion},
                    {"workers", std::to_string(count_)},
                    {"io", engine_name()},
                    {"io_reason", workers_.front()->fallback_reason()}});
  return {};
}

void WorkerSet::drain(base::Millis timeout) {
  drain_timeout_ = timeout;
  const std::size_t first = first_ends_last_ && running_ > 1 ? 1 : 0;
  if (first != 0) {
    workers_.front()->drain_ring();
  }
  for (std::size_t i = first; i < workers_.size(); ++i) {
    workers_[i]->drain(timeout);
  }
}

bool WorkerSet::on_worker_ended() {
  --running_;
  if (running_ == 1 && first_ends_last_ && drain_timeout_) {
    workers_.front()->drain(*drain_timeout_);
  }
  return running_ == 0;
}

void WorkerSet::stop() {
  for (const auto& worker : workers_) {
    worker->drain(base::Millis(0));
  }
  for (const auto& worker : workers_) {
    worker->join();
  }
  workers_.clear();
  running_ = 0;
}

}  // namespace kvferry::runtime

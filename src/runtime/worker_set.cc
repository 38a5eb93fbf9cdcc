#include "runtime/worker_set.h"

#include <algorithm>
#include <sched.h>
#include <string>

#include "stats/version.h"

namespace kvferry::runtime {
namespace {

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

}  // namespace

WorkerSet::WorkerSet(const config::ProcessOptions& process)
    : count_(process.workers == 0 ? available_cpus() : process.workers),
      io_(engine_of(process.io)) {}

base::Result<void> WorkerSet::start(Worker::Setup setup) {
  first_ends_last_ = setup.scripts != nullptr;
  setup.loop = net::LoopOptions{.io = io_};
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

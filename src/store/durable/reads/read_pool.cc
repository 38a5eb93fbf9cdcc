#include "store/durable/reads/read_pool.h"

#include <pthread.h>
#include <utility>

#include "core/base/clock.h"
#include "store/durable/reads/snapshot_reader.h"

namespace kvferry::durable {
namespace {

/// After this many jobs, a strand gives way to the others.
constexpr std::size_t kStrandJobsMax = 16;
/// A thread that has been idle for this long frees its buffers.
constexpr base::Seconds kReaderIdleTime{1};

}  // namespace

ReadPool::~ReadPool() {
  {
    const std::lock_guard lock(mutex_);
    should_stop_ = true;
  }
  wakes_.notify_all();
  for (std::thread& thread : threads_) {
    thread.join();
  }
}

void ReadPool::add(const std::shared_ptr<Strand>& strand, std::unique_ptr<ReadJob> job,
                   const std::shared_ptr<Port>& port) {
  const std::lock_guard lock(mutex_);
  strand->jobs.push_back(std::move(job));
  if (strand->port == nullptr) {
    strand->port = port;
    ready_.push_back(strand);
  }
}

void ReadPool::wake() {
  {
    const std::lock_guard lock(mutex_);
    if (ready_.empty() || should_stop_) {
      return;
    }
    if (busy_threads_ == threads_.size() && threads_.size() < threads_max_) {
      threads_.push_back(start_thread_without_signals([this] { run(); }));
    }
  }
  wakes_.notify_one();
}

void ReadPool::run() {
  static_cast<void>(pthread_setname_np(pthread_self(), "kvf-read"));
  const auto has_work = [this] { return should_stop_ || !ready_.empty(); };
  std::unique_ptr<SnapshotReader> reader;
  for (;;) {
    std::unique_lock lock(mutex_);
    if (reader == nullptr) {
      wakes_.wait(lock, has_work);
    }
    const bool is_idle = !wakes_.wait_for(lock, kReaderIdleTime, has_work);
    if (should_stop_) {
      return;
    }
    lock.unlock();
    if (is_idle) {
      reader.reset();
    } else if (reader == nullptr) {
      reader = std::make_unique<SnapshotReader>(shared_);
    } else {
      serve_strand(*reader);
    }
  }
}

void ReadPool::serve_strand(SnapshotReader& reader) {
  std::unique_lock lock(mutex_);
  if (ready_.empty()) {
    return;
  }
  const std::shared_ptr<Strand> strand = std::move(ready_.front());
  ready_.pop_front();
  const std::shared_ptr<Port> port = strand->port;
  std::vector<std::unique_ptr<ReadJob>> jobs;
  for (; !strand->jobs.empty() && jobs.size() < kStrandJobsMax; strand->jobs.pop_front()) {
    jobs.push_back(std::move(strand->jobs.front()));
  }
  ++busy_threads_;
  lock.unlock();
  wake();  // The other strands must not wait for this thread's disk reads.

  std::vector<QueuedJob> finished;
  finished.reserve(jobs.size());
  for (std::unique_ptr<ReadJob>& job : jobs) {
    if (reader.run(*job, Reach::Disk) != ReadResult::Done) {
      job->decline();
    }
    finished.push_back({.job = std::move(job), .port = port});
  }

  lock.lock();
  --busy_threads_;
  if (strand->jobs.empty()) {
    strand->port.reset();
  } else {
    ready_.push_back(strand);
  }
  // The strand may move to another pool after this, and the lock keeps its next jobs behind these.
  finish_jobs(finished);
}

}  // namespace kvferry::durable

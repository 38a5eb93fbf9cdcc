// ReadPool: threads that run reads which may wait for the disk. It starts them as they are needed.
//
// A strand occupies one thread at a time, so one client cannot hold up the others.
//
// Threads: any.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "store/durable/port.h"
#include "store/durable/reads/read_job.h"

namespace kvferry::durable {

struct Shared;
class SnapshotReader;

inline constexpr std::size_t kLookupThreadsMax = 8;
inline constexpr std::size_t kListingThreadsMax = 2;

class ReadPool {
 public:
  /// `shared` must outlive the pool.
  ReadPool(Shared& shared, std::size_t threads_max) : shared_(shared), threads_max_(threads_max) {}
  /// Queued jobs never finish.
  ~ReadPool();
  ReadPool(const ReadPool&) = delete;
  ReadPool& operator=(const ReadPool&) = delete;

  /// Queues the job, which returns through `port`. Call wake() after the last job.
  void add(const std::shared_ptr<Strand>& strand, std::unique_ptr<ReadJob> job,
           const std::shared_ptr<Port>& port);
  void wake();

 private:
  void run();
  void serve_strand(SnapshotReader& reader);

  Shared& shared_;
  const std::size_t threads_max_;
  std::mutex mutex_;
  std::condition_variable wakes_;
  std::deque<std::shared_ptr<Strand>> ready_;
  std::vector<std::thread> threads_;
  std::size_t busy_threads_ = 0;
  bool should_stop_ = false;
};

}  // namespace kvferry::durable

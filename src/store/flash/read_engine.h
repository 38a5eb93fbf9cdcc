// ReadEngine: carries one reader's reads to the disk and back, by io_uring or by threads.
//
// An engine signals the reader's eventfd when a job has ended.
// Lifetime: No job may be in progress when an engine is destroyed.
// Threads:  One at a time for an engine. Any for ReadThreads.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <memory>
#include <mutex>
#include <span>
#include <thread>
#include <vector>

#include "core/base/intrusive_list.h"
#include "store/flash/file_set.h"

namespace kvferry::flash {

class ThreadEngine;

struct ReadJob {
  Extent from{};
  std::span<char> buffer{};
  int error = 0;  // The outcome: 0 or an errno value.
  // These belong to the engine.
  std::size_t done_bytes = 0;
  ThreadEngine* engine = nullptr;
  ReadJob* next = nullptr;
};

class ReadEngine {
 public:
  virtual ~ReadEngine() = default;

  /// REQUIRES: Fewer than kReadsMax jobs are in progress.
  /// `job` and its buffer must stay valid until take() has returned it.
  virtual void submit(ReadJob& job) = 0;
  /// Returns a job that has ended, or null.
  virtual ReadJob* take() = 0;
  /// Blocks until take() may have a job. REQUIRES: A job is in progress.
  virtual void wait() = 0;
};

/// Returns null if the kernel does not offer io_uring to this process.
std::unique_ptr<ReadEngine> make_ring_engine(int event_descriptor);

/// The threads that read for all of a log's readers that have no ring.
class ReadThreads {
 public:
  explicit ReadThreads(std::size_t count) : count_(count) {}
  ReadThreads(const ReadThreads&) = delete;
  ReadThreads& operator=(const ReadThreads&) = delete;
  ~ReadThreads();

  /// The first call starts the threads.
  /// This object and the eventfd `event_descriptor` must outlive the engine.
  std::unique_ptr<ReadEngine> make_engine(int event_descriptor);

 private:
  friend class ThreadEngine;

  void push(ReadJob& job);
  ReadJob* pop();

  const std::size_t count_;
  std::mutex mutex_;
  std::condition_variable has_jobs_;
  base::Fifo<ReadJob, &ReadJob::next> jobs_;
  bool is_stopping_ = false;
  std::vector<std::thread> threads_;
};

}  // namespace kvferry::flash

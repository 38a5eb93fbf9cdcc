// The read engine that uses blocking threads.
#include "store/flash/read_engine.h"
#include "store/flash/threads.h"

namespace kvferry::flash {

class ThreadEngine final : public ReadEngine {
 public:
  ThreadEngine(ReadThreads& threads, int event_descriptor)
      : threads_(threads), event_descriptor_(event_descriptor) {}

  void submit(ReadJob& job) override {
    job.engine = this;
    threads_.push(job);
  }

  ReadJob* take() override {
    const std::scoped_lock lock(mutex_);
    return ended_.pop_front();
  }

  void wait() override {
    std::unique_lock lock(mutex_);
    has_ended_.wait(lock, [this] { return !ended_.empty(); });
  }

  /// Runs on a read thread. It signals under the lock, because the engine may end right after.
  void finish(ReadJob& job) {
    const std::scoped_lock lock(mutex_);
    if (ended_.empty()) {
      signal_descriptor(event_descriptor_);
      has_ended_.notify_one();
    }
    ended_.push_back(job);
  }

 private:
  ReadThreads& threads_;
  const int event_descriptor_;
  std::mutex mutex_;
  std::condition_variable has_ended_;
  base::Fifo<ReadJob, &ReadJob::next> ended_;
};

ReadThreads::~ReadThreads() {
  {
    const std::scoped_lock lock(mutex_);
    is_stopping_ = true;
  }
  has_jobs_.notify_all();
  for (std::thread& thread : threads_) {
    thread.join();
  }
}

std::unique_ptr<ReadEngine> ReadThreads::make_engine(int event_descriptor) {
  const std::scoped_lock lock(mutex_);
  threads_.reserve(count_);
  while (threads_.size() < count_) {
    threads_.push_back(start_thread("kvf-flash-read", [this] {
      while (ReadJob* const job = pop()) {
        job->error = read_fully(job->from, job->buffer).error;
        job->engine->finish(*job);
      }
    }));
  }
  return std::make_unique<ThreadEngine>(*this, event_descriptor);
}

void ReadThreads::push(ReadJob& job) {
  {
    const std::scoped_lock lock(mutex_);
    jobs_.push_back(job);
  }
  has_jobs_.notify_one();
}

ReadJob* ReadThreads::pop() {
  std::unique_lock lock(mutex_);
  has_jobs_.wait(lock, [this] { return is_stopping_ || !jobs_.empty(); });
  return jobs_.pop_front();
}

}  // namespace kvferry::flash

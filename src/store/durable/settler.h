// Settler: a thread that settles recent blind writes, so that the statistics do not wait for the
// next flush of the write buffer.
//
// Lifetime: `shared` must outlive it.
// Threads:  its own, which borrows the engine for one step at a time.
#pragma once

#include <condition_variable>
#include <mutex>
#include <thread>

namespace kvferry::durable {

struct Shared;

class Settler {
 public:
  explicit Settler(Shared& shared);
  ~Settler();
  Settler(const Settler&) = delete;
  Settler& operator=(const Settler&) = delete;

  /// Asks for one step, if Shared::counts lags.
  void wake();

 private:
  void run();
  void step();

  Shared& shared_;
  std::mutex mutex_;
  std::condition_variable wakes_;
  bool has_work_ = false;
  bool should_stop_ = false;
  std::thread thread_;
};

}  // namespace kvferry::durable

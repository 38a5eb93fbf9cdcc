// EngineGate: lends the engine to threads that read, and takes it back before it is closed.
//
// Threads: open() and close() belong to the engine's owner. Any thread may hold a Lease.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <mutex>

namespace kvferry::durable {

class Engine;

class EngineGate {
 public:
  class Lease {
   public:
    /// It never waits for the gate to open.
    explicit Lease(EngineGate& gate) : gate_(gate), engine_(gate.enter()) {}
    ~Lease() {
      if (engine_ != nullptr) {
        gate_.leave();
      }
    }
    Lease(const Lease&) = delete;
    Lease& operator=(const Lease&) = delete;

    /// Returns null if the gate was closed.
    const Engine* engine() const noexcept { return engine_; }

   private:
    EngineGate& gate_;
    const Engine* engine_;
  };

  /// REQUIRES: The engine shows all commits that have succeeded, and nothing else.
  void open(const Engine* engine) {
    const std::lock_guard lock(mutex_);
    engine_ = engine;
  }
  /// Waits for the end of all leases.
  void close() {
    std::unique_lock lock(mutex_);
    engine_ = nullptr;
    lease_ends_.wait(lock, [this] { return leases_ == 0; });
  }

 private:
  const Engine* enter() {
    const std::lock_guard lock(mutex_);
    leases_ += engine_ != nullptr ? 1 : 0;
    return engine_;
  }
  void leave() {
    const std::lock_guard lock(mutex_);
    --leases_;
    lease_ends_.notify_one();
  }

  std::mutex mutex_;
  std::condition_variable lease_ends_;
  const Engine* engine_ = nullptr;
  std::size_t leases_ = 0;
};

}  // namespace kvferry::durable

// EventLoop: the tasks of one simulated process, which can be frozen or killed.
//
// Lifetime: the world refers to the loop, so it must not run after the loop's destruction.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "core/base/callback.h"
#include "tests/sim/world.h"

namespace kvferry::convergence::sim {

class EventLoop {
 public:
  using Task = base::Callback<void()>;

  explicit EventLoop(kvferry::sim::World& world) noexcept : world_(world) {}

  void after(base::Micros delay, Task task) {
    if (is_stopped_) {
      return;
    }
    if (free_slots_.empty()) {
      free_slots_.push_back(tasks_.size());
      tasks_.emplace_back();
    }
    const std::size_t slot = free_slots_.back();
    free_slots_.pop_back();
    tasks_[slot] = std::move(task);
    world_.after(delay, [this, slot] { on_due(slot); });
  }

  bool is_running() const noexcept { return !is_frozen_ && !is_stopped_; }
  void freeze() noexcept { is_frozen_ = true; }
  /// Runs the tasks that became due while the loop was frozen.
  void thaw() {
    is_frozen_ = false;
    for (const std::size_t slot : std::exchange(overdue_, {})) {
      on_due(slot);
    }
  }
  /// Drops all present and future tasks.
  void stop() {
    is_stopped_ = true;
    tasks_.clear();
  }

 private:
  void on_due(std::size_t slot) {
    if (is_running()) {
      Task task = std::move(tasks_[slot]);
      free_slots_.push_back(slot);
      task();
    } else if (!is_stopped_) {
      overdue_.push_back(slot);
    }
  }

  kvferry::sim::World& world_;
  std::vector<Task> tasks_;
  std::vector<std::size_t> free_slots_;
  std::vector<std::size_t> overdue_;
  bool is_frozen_ = false;
  bool is_stopped_ = false;
};

}  // namespace kvferry::convergence::sim

#include "ring/service/loop_environment.h"

#include <chrono>
#include <utility>

#include "core/base/check.h"

namespace kvferry::convergence {

std::int64_t LoopEnvironment::unix_ms() const {
  return std::chrono::floor<base::Millis>(std::chrono::system_clock::now().time_since_epoch())
      .count();
}

void LoopEnvironment::after(base::Millis delay, base::Callback<void()> task) {
  if (delay.count() <= 0) {
    immediate_.push_back(std::move(task));
    loop_.defer(task_);
    return;
  }
  // Most delays are equal, so most tasks belong at the end.
  const auto added = delayed_.emplace_hint(delayed_.end(), loop_.now() + delay, std::move(task));
  if (added == delayed_.begin()) {
    loop_.timers().arm(timer_, added->first);
  }
}

void LoopEnvironment::run_immediate() {
  KVF_CHECK(running_.empty());
  for (int round = 0; round < kImmediateRoundsMax && !immediate_.empty(); ++round) {
    task_.cancel();
    running_.swap(immediate_);
    for (base::Callback<void()>& task : running_) {
      task();
    }
    running_.clear();
  }
}

void LoopEnvironment::run_due() {
  while (!delayed_.empty() && delayed_.begin()->first <= loop_.now()) {
    auto due = delayed_.extract(delayed_.begin());
    due.mapped()();
  }
  if (!delayed_.empty()) {
    loop_.timers().arm(timer_, delayed_.begin()->first);
  }
}

}  // namespace kvferry::convergence

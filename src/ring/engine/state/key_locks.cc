#include "ring/engine/state/key_locks.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

std::span<const std::uint64_t> KeyLocks::distinct_hashes(std::span<const std::string> keys) {
  hashes_.clear();
  for (const std::string& key : keys) {
    hashes_.push_back(hash_bytes(key));
  }
  if (hashes_.size() > 1) {
    std::ranges::sort(hashes_);
    hashes_.erase(std::unique(hashes_.begin(), hashes_.end()), hashes_.end());
  }
  return hashes_;
}

void KeyLocks::acquire(std::span<const std::string> keys, base::Callback<void()> run) {
  std::shared_ptr<Waiter> waiter;
  for (const std::uint64_t hash : distinct_hashes(keys)) {
    const auto [queue, is_free] = queues_.try_emplace(hash);
    if (!is_free) {
      waiter = waiter == nullptr ? std::make_shared<Waiter>() : waiter;
      ++waiter->missing;
      queue->second.push_back(waiter);
    }
  }
  if (waiter == nullptr) {
    grant(std::move(run));
  } else {
    waiter->run = std::move(run);
  }
}

bool KeyLocks::is_free(std::string_view key) const {
  return !queues_.contains(hash_bytes(key));
}

bool KeyLocks::are_locked(std::span<const std::string> keys) const {
  return std::ranges::none_of(keys, [this](const std::string& key) { return is_free(key); });
}

void KeyLocks::grant(base::Callback<void()> run) {
  if (side_lock_ == nullptr) {
    run();
  } else {
    side_lock_->enter(SideLock::Side::Keys, std::move(run));
  }
}

void KeyLocks::release(std::span<const std::string> keys) {
  for (const std::uint64_t hash : distinct_hashes(keys)) {
    const auto queue = queues_.find(hash);
    KVF_CHECK(queue != queues_.end());
    if (queue->second.empty()) {
      queues_.erase(queue);
      continue;
    }
    KVF_CHECK(queue->second.front()->missing != 0);
    if (--queue->second.front()->missing == 0) {
      ready_.push_back(queue->second.front());
    }
    queue->second.pop_front();
  }
  if (side_lock_ != nullptr) {
    side_lock_->leave();
  }
  if (std::exchange(is_running_ready_, true)) {
    return;
  }
  while (!ready_.empty()) {
    const std::shared_ptr<Waiter> next = std::move(ready_.front());
    ready_.pop_front();
    grant(std::move(next->run));
  }
  is_running_ready_ = false;
}

}  // namespace kvferry::convergence

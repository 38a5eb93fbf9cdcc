// KeyLocks: lets one operation at a time work on a key, in the order of the calls to acquire().
//
// An operation joins the queues of all its keys at once, so there is no deadlock. Keys are
// identified by their hash; a collision only makes one operation wait for another.
//
// Threads: Only the engine's thread uses this code.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <memory_resource>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "core/base/callback.h"
#include "ring/engine/state/side_lock.h"

namespace kvferry::convergence {

class KeyLocks {
 public:
  /// If `side_lock` is not null, an operation that holds any key lock also holds `side_lock`, in
  /// the mode Side::Keys. That keeps the replicated logs from writing to the store meanwhile.
  explicit KeyLocks(SideLock* side_lock = nullptr) noexcept : side_lock_(side_lock) {}

  /// Runs `run` when the caller holds all `keys`, possibly before this returns.
  /// `keys` need to live only during the call. The caller must release() the same keys exactly
  /// once.
  void acquire(std::span<const std::string> keys, base::Callback<void()> run);
  /// Unlocks `keys`. Operations that were waiting for them may run before this returns.
  void release(std::span<const std::string> keys);
  /// Whether acquire() would not have to wait for another holder of `key`.
  bool is_free(std::string_view key) const;
  bool are_locked(std::span<const std::string> keys) const;
  bool empty() const noexcept { return queues_.empty(); }

 private:
  struct Waiter {
    /// The number of the waiter's keys that other operations still hold.
    std::size_t missing = 0;
    base::Callback<void()> run{};
  };

  std::span<const std::uint64_t> distinct_hashes(std::span<const std::string> keys);

  void grant(base::Callback<void()> run);

  SideLock* side_lock_;
  std::pmr::unsynchronized_pool_resource memory_;
  /// Maps the hash of each locked key to the operations that wait for the key.
  std::pmr::unordered_map<std::uint64_t, std::list<std::shared_ptr<Waiter>>> queues_{&memory_};
  std::vector<std::uint64_t> hashes_;
  std::deque<std::shared_ptr<Waiter>> ready_;
  /// Set while release() runs the waiters, so that a long queue runs in a loop and not by
  /// recursion.
  bool is_running_ready_ = false;
};

}  // namespace kvferry::convergence

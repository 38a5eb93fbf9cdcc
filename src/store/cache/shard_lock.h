// ShardLock is a shard's mutex, with annotations for clang's thread-safety analysis.
#pragma once

#include <atomic>
#include <mutex>

#if defined(__clang__)
#define KVF_STORE_ATTRIBUTE(x) __attribute__((x))
#else
#define KVF_STORE_ATTRIBUTE(x)
#endif
#define KVF_CAPABILITY(name) KVF_STORE_ATTRIBUTE(capability(name))
#define KVF_SCOPED_CAPABILITY KVF_STORE_ATTRIBUTE(scoped_lockable)
#define KVF_GUARDED_BY(lock) KVF_STORE_ATTRIBUTE(guarded_by(lock))
#define KVF_REQUIRES(lock) KVF_STORE_ATTRIBUTE(requires_capability(lock))
#define KVF_ACQUIRE(...) KVF_STORE_ATTRIBUTE(acquire_capability(__VA_ARGS__))
#define KVF_TRY_ACQUIRE(...) KVF_STORE_ATTRIBUTE(try_acquire_capability(__VA_ARGS__))
#define KVF_RELEASE(...) KVF_STORE_ATTRIBUTE(release_capability(__VA_ARGS__))

namespace kvferry::store {

class KVF_CAPABILITY("mutex") ShardLock {
 public:
  void lock() KVF_ACQUIRE() {
    if (!is_held_here()) [[likely]] {
      mutex_.lock();
    }
  }
  bool try_lock() KVF_TRY_ACQUIRE(true) { return is_held_here() || mutex_.try_lock(); }
  void unlock() KVF_RELEASE() {
    if (holder_.load(std::memory_order_relaxed) == nullptr) [[likely]] {
      mutex_.unlock();
    }
  }
  /// Keeps the mutex until let_go(). Meanwhile, this thread's lock() and unlock() do nothing.
  /// Returns false, and does nothing, if this thread already holds it.
  bool hold() {
    if (is_held_here()) {
      return false;
    }
    mutex_.lock();
    holder_.store(this_thread(), std::memory_order_relaxed);
    return true;
  }
  /// Only the thread whose hold() has returned true may call this.
  void let_go() {
    holder_.store(nullptr, std::memory_order_relaxed);
    mutex_.unlock();
  }

 private:
  static const void* this_thread() noexcept {
    static thread_local const char kPlace = 0;
    return &kPlace;
  }
  /// A relaxed load suffices, because no other thread ever stores this thread's address.
  bool is_held_here() const noexcept {
    const void* const holder = holder_.load(std::memory_order_relaxed);
    return holder != nullptr && holder == this_thread();
  }

  std::mutex mutex_;
  std::atomic<const void*> holder_{nullptr};  // Null: it is locked for one operation at a time.
};

class KVF_SCOPED_CAPABILITY ShardGuard {
 public:
  explicit ShardGuard(ShardLock& lock) KVF_ACQUIRE(lock) : lock_(lock) { lock_.lock(); }
  ShardGuard(const ShardGuard&) = delete;
  ShardGuard& operator=(const ShardGuard&) = delete;
  ~ShardGuard() KVF_RELEASE() { lock_.unlock(); }

 private:
  ShardLock& lock_;
};

}  // namespace kvferry::store

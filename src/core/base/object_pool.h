// ObjectPool keeps objects for reuse, so that the steady state allocates nothing and the objects
// keep their buffers. Unlike a SlabPool, it does not destroy an object when its request ends.
//
// A pool that has grown joins a list of its thread. Each worker calls trim_object_pools() about
// once a second, which destroys the objects that two whole periods have not needed.
//
// Lifetime: The pool owns its objects, including those in use.
// Threads:  One thread uses and destroys it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "core/base/intrusive_list.h"

namespace kvferry::base {

/// Trimming leaves a pool this many free objects.
inline constexpr std::size_t kFreeObjectsKept = 64;

/// Trims the pools of this thread. No function of a pooled object may be running.
void trim_object_pools();

struct TrimmedPoolTag;

/// The part of an ObjectPool that does not depend on its type.
class TrimmedPool : public ListHook<TrimmedPoolTag> {
 public:
  TrimmedPool() = default;
  TrimmedPool(const TrimmedPool&) = delete;
  TrimmedPool& operator=(const TrimmedPool&) = delete;
  virtual ~TrimmedPool() { unlink(); }

 protected:
  /// Adds this pool to the list of the current thread, unless it is there.
  void enlist();

 private:
  friend void trim_object_pools();
  virtual void trim() = 0;
};

template <typename T>
class ObjectPool final : private TrimmedPool {
 public:
  /// Returns the most recently freed object, or else a new one that is made from `args`.
  template <typename... Args>
  T& take_or_make(Args&&... args) {
    if (free_.empty()) [[unlikely]] {
      add(std::make_unique<T>(std::forward<Args>(args)...));
    }
    return take();
  }
  /// Returns the most recently freed object. REQUIRES: There is one.
  T& take() noexcept {
    T& object = *free_.back();
    free_.pop_back();
    unused_ = std::min(unused_, free_.size());
    return object;
  }
  /// `object` stays valid until the event loop continues. This does not allocate.
  /// `object` must come from this pool and be in use. The pool does not reset its state.
  void put_back(T& object) { free_.push_back(&object); }

  /// Adds a free object.
  void add(std::unique_ptr<T> object) {
    all_.push_back(std::move(object));
    free_.reserve(all_.capacity());
    free_.push_back(all_.back().get());
    if (all_.size() > kFreeObjectsKept) {
      enlist();
    }
  }
  /// Gives up the ownership of an object that is in use.
  std::unique_ptr<T> remove(T& object) {
    const auto found =
        std::ranges::find_if(all_, [&object](const auto& own) { return own.get() == &object; });
    std::unique_ptr<T> removed = std::move(*found);
    all_.erase(found);
    return removed;
  }
  /// Destroys all objects, including those in use.
  void clear() {
    free_.clear();
    all_.clear();
    unused_ = 0;
  }

  /// Returns the free objects. take() returns the last one first.
  std::span<T* const> free() const noexcept { return free_; }
  /// Includes the objects in use.
  std::size_t size() const noexcept { return all_.size(); }

 private:
  void trim() override {
    const std::size_t unused = std::min(unused_, unused_before_);
    const std::size_t surplus = unused - std::min(unused, kFreeObjectsKept);
    // The destructors run last, when the pool is consistent again.
    const std::vector<std::unique_ptr<T>> oldest = remove_oldest(surplus);
    unused_before_ = unused_ - surplus;
    unused_ = free_.size();
  }

  std::vector<std::unique_ptr<T>> remove_oldest(std::size_t count) {
    std::vector<std::unique_ptr<T>> removed;
    if (count == 0) {
      return removed;
    }
    const auto oldest_end = free_.begin() + static_cast<std::ptrdiff_t>(count);
    std::sort(free_.begin(), oldest_end);
    std::vector<std::unique_ptr<T>> kept;
    kept.reserve(all_.size() - count);
    for (std::unique_ptr<T>& object : all_) {
      const bool is_old = std::binary_search(free_.begin(), oldest_end, object.get());
      (is_old ? removed : kept).push_back(std::move(object));
    }
    all_ = std::move(kept);
    free_ = std::vector<T*>(oldest_end, free_.end());
    free_.reserve(all_.capacity());
    return removed;
  }

  std::vector<std::unique_ptr<T>> all_;
  std::vector<T*> free_;
  std::size_t unused_ = 0;         // The fewest free objects since the last trim.
  std::size_t unused_before_ = 0;  // The same for the period before.
};

}  // namespace kvferry::base

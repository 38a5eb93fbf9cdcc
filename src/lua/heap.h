// Heap is the allocator of one Lua state. It enforces the memory limits, and starts the garbage
// collector where Lua's own schedule would start it too late.
//
// Lua answers each refused allocation with a full collection, which takes over 100 ms at the
// default limit. Three rules keep that from stalling a worker:
// - The collector starts when half of the remaining memory is used, so garbage rarely reaches the
//   limit. It also counts the bytes that Lua objects hold outside the state.
// - A function gets no further slot once its slots take much of what remains (has_room_for()).
// - After a collection has failed to make room, the heap is full. It then grants an allocation
//   beyond the limit, and stops the request that made it, until the next collection ends. It
//   grants nothing beyond twice the limit, so a function that needs that is paused instead.
//
// Threads: one.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <utility>

#include <lua.hpp>

#include "lua/memory_profile.h"

namespace kvferry::lua {

/// The default limit on the total memory of a state.
inline constexpr std::size_t kVmBytesMax = std::size_t{256} << 20;
/// The default limit on the growth of a state during one run, which lasts until a wait or the end.
inline constexpr std::size_t kRunBytesMax = std::size_t{64} << 20;
/// The default factor by which a state grows between two collections.
inline constexpr double kGcRatio = 2.0;

/// Tests can inject allocation failures in builds where KVF_DCHECK is active.
#ifdef NDEBUG
inline constexpr bool kCanFailAllocations = false;
#else
inline constexpr bool kCanFailAllocations = true;
#endif

class Heap {
 public:
  /// The ceiling while no script runs, because Lua could not report a failure then.
  static constexpr std::size_t kNoCeiling = std::numeric_limits<std::size_t>::max();

  /// The script code that an allocation belongs to.
  class Runner {
   public:
    /// Returns true while a request runs, and false during a load or a cron function.
    virtual bool is_in_request() const noexcept = 0;
    /// Makes the running request fail at its next instruction, for lack of memory.
    virtual void stop_request() noexcept = 0;

   protected:
    ~Runner() = default;
  };

  /// `runner` must outlive the heap, and the heap must outlive its state.
  explicit Heap(Runner& runner) : runner_(runner) {}
  Heap(const Heap&) = delete;
  Heap& operator=(const Heap&) = delete;

  /// Returns a new state that allocates here.
  lua_State* open();
  /// Returns the heap of `lua`, or null if that state has another allocator.
  static Heap* of(lua_State* lua);

  Runner& runner() const { return runner_; }

  void set_limits(std::size_t bytes_max, std::size_t run_bytes_max);
  void set_gc_ratio(double ratio);
  /// Returns the ceiling for a run that begins now.
  std::size_t run_ceiling() const noexcept {
    return used_bytes_ + std::min(bytes_max_ - std::min(used_bytes_, bytes_max_), run_bytes_max_);
  }
  /// Sets the size beyond which allocations fail, and returns the previous one.
  std::size_t exchange_ceiling(std::size_t bytes) noexcept {
    return std::exchange(ceiling_, bytes);
  }

  /// Returns the size of the state, with what its objects hold outside it.
  std::size_t used_bytes() const { return used_bytes_; }
  /// Records that what an object holds outside the state has changed from `before` to `after`.
  /// These bytes count towards the limit of the state, and not towards that of a run.
  void count_outside(std::size_t before, std::size_t after) noexcept;
  /// Does one step of garbage collection on `lua` if one is due. This may run finalizers.
  void pace(lua_State* lua) const {
    if (used_bytes_ > collect_at_) [[unlikely]] {
      lua_gc(lua, LUA_GCSTEP, 0);
    }
  }
  /// Returns whether a function whose slots take `share_bytes` may have another one.
  bool has_room_for(std::size_t share_bytes);
  /// Returns whether anything has been refused since the last call. A collection may end that.
  bool take_shortage() { return std::exchange(has_refused_, false); }
  /// Returns whether a request has needed more than twice the limit since the last call.
  bool take_overflow() { return std::exchange(has_overflowed_, false); }

  /// Returns the block of the latest allocation, which is usually Lua's newest object.
  const void* last_block() const { return last_block_; }
  /// Returns the number of completed garbage collection cycles.
  std::uint64_t gc_runs() const { return gc_runs_; }
  /// Starts counting allocations by kind, and reports them under `name`.
  void profile(std::string name) { profile_ = std::make_unique<MemoryProfile>(std::move(name)); }
  /// Returns MemoryProfile::take_line(), or an empty text if profiling is off.
  std::string take_profile_line() {
    return profile_ == nullptr ? std::string() : profile_->take_line();
  }

  /// Selects the allocations that fail if kCanFailAllocations is true. Lua's retry after an
  /// emergency collection counts as the same allocation.
  enum class Failing : std::uint8_t {
    One,  // Later allocations, such as that of the error, succeed.
    AllAfter,
    // Every n-th allocation fails, except during loads.
    Each,
  };
  /// Makes the `n`-th next allocation of scripts fail. 0 turns failures off.
  void fail_allocation_for_test(std::uint64_t n, Failing failing = Failing::AllAfter) {
    fault_ = Fault{.countdown = n, .each = n, .failing = failing};
  }
  /// Returns true if an allocation has failed since then.
  bool has_failed_for_test() const { return fault_.has_failed; }

 private:
  struct Fault {
    std::uint64_t countdown = 0;  // At 1 the next one fails; 0: none.
    std::uint64_t each = 0;       // The value at which the countdown restarts.
    Failing failing = Failing::AllAfter;
    bool has_failed = false;
  };

  static void* allocate(void* self, void* block, std::size_t old_size, std::size_t new_size);
  static int on_cycle(lua_State* lua);
  bool admit(std::size_t size, std::size_t total_bytes, bool is_object) noexcept;
  void note_collection() noexcept;
  void schedule_collection() noexcept;
  bool is_to_fail() noexcept;

  std::size_t used_bytes_ = 0;
  std::size_t ceiling_ = kNoCeiling;
  std::size_t refused_size_ = 0;  // Lua asks for this size again after its collection; 0: none.
  const void* last_block_ = nullptr;
  std::unique_ptr<MemoryProfile> profile_;  // Null if profiling is off.
  std::size_t collect_at_ = kNoCeiling;
  std::size_t bytes_max_ = kVmBytesMax;
  std::size_t run_bytes_max_ = kRunBytesMax;
  std::size_t live_bytes_ = 0;  // The size after the latest collection.
  double gc_ratio_ = kGcRatio;
  std::uint64_t gc_runs_ = 0;
  bool is_full_ = false;
  bool has_refused_ = false;
  bool has_overflowed_ = false;
  Fault fault_;
  Runner& runner_;
};

}  // namespace kvferry::lua

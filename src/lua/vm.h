// Vm is one Lua state, with budgets for memory (heap.h) and instructions.
//
// Counting costs a function call per instruction, so with the usual budgets it starts only after a
// watchdog has seen a long run:
//
//   run begins -> 50 to 100 ms of CPU time -> counting -> budget exhausted: errors until it ends
//
// Errors:  a script that exceeds its memory gets Lua's own "not enough memory".
// Threads: one.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>

#include <lua.hpp>

#include "lua/heap.h"
#include "lua/watchdog.h"

namespace kvferry::lua {

/// The default limit on the instructions of one run, which take some tenths of a second.
inline constexpr std::uint32_t kRunInstructionsMax = 20'000'000;
/// Smaller budgets are counted from the first instruction. Larger ones last longer than the
/// watchdog needs to notice a run.
inline constexpr std::uint32_t kWatchedInstructionsMin = 10'000'000;
/// Coroutines that scripts create are charged in steps of this size.
inline constexpr std::uint32_t kCoroutineInstructionsStep = 1000;

struct VmLimits {
  std::size_t vm_bytes_max = kVmBytesMax;
  std::size_t run_bytes_max = kRunBytesMax;
  std::uint32_t run_instructions_max = kRunInstructionsMax;  // 0: none.

  friend bool operator==(const VmLimits&, const VmLimits&) = default;
};

class Vm final : public Heap::Runner {
 public:
  /// Opens a state with all standard libraries. owner_of() returns `owner`, also in coroutines.
  Vm(const VmLimits& limits, void* owner);
  ~Vm();
  Vm(const Vm&) = delete;
  Vm& operator=(const Vm&) = delete;

  lua_State* main() const { return main_; }
  /// `lua` must belong to a Vm whose `owner` has the type Owner, which is not checked.
  template <typename Owner>
  static Owner& owner_of(lua_State* lua) {
    return **static_cast<Owner**>(lua_getextraspace(lua));
  }

  Heap& heap() { return heap_; }
  const VmLimits& limits() const { return limits_; }
  void set_limits(const VmLimits& limits);
  /// Replaces the memory limits with that of a load, until the next set_limits(). A load may take
  /// `vm_bytes_max` beside the `kept_bytes` of the scripts that it replaces.
  void set_load_limit(std::size_t vm_bytes_max, std::size_t kept_bytes);
  /// Raises the error for an exhausted instruction budget. Every further instruction of the run
  /// raises it again, so that a script cannot continue with pcall.
  [[noreturn]] static void on_used_up(lua_State* lua);
  /// Charges work that the run's own hook does not see: the instructions of a coroutine that the
  /// script has made, or the steps of a pattern match. Raises if the budget is used up.
  static void charge(lua_State* lua, std::uint64_t instructions);

  /// A Run marks the time during which script code runs on `lua`. It enforces the memory budget,
  /// and for requests the instruction budget. Outside a Run allocations never fail, because Lua
  /// could not report the error.
  /// Runs may nest, and must end in reverse order. The Vm must outlive them.
  class Run {
   public:
    enum class Kind : std::uint8_t { Request, Load };
    Run(Vm& vm, lua_State* lua, Kind kind = Kind::Request) noexcept;
    ~Run() {
      vm_.heap_.exchange_ceiling(outer_ceiling_);
      vm_.run_.store(outer_, std::memory_order_relaxed);
      // The watchdog does not touch a run that has left the list.
      std::atomic_signal_fence(std::memory_order_seq_cst);
      if (is_hooked_) [[unlikely]] {
        stop_counting();
      }
    }
    Run(const Run&) = delete;
    Run& operator=(const Run&) = delete;
    /// Returns true if a hook has stopped the script, for its instructions or its memory. Its
    /// coroutine must not be reused, because Lua leaves hooks off after an error in a hook.
    bool is_used_up() const { return is_used_up_; }

   private:
    friend class Vm;
    void count() noexcept;
    void use_up() noexcept;
    void stop_counting() noexcept;
    /// Returns true if an enclosing run counts instructions on the same coroutine.
    bool is_counted_outside() const noexcept;

    Vm& vm_;
    lua_State* lua_;
    Run* outer_;  // The enclosing run.
    std::size_t outer_ceiling_;
    std::uint64_t charged_instructions_ = 0;  // By charge().
    Kind kind_;
    bool is_bounded_;  // It has an instruction budget.
    bool is_hooked_ = false;
    bool is_used_up_ = false;
    bool lacks_memory_ = false;
  };

  /// A Pause lifts the memory budget while kvferry's own code interrupts a run, for example to
  /// send, finish or report other requests. A failed allocation would raise through C++ frames.
  class Pause {
   public:
    explicit Pause(Vm& vm) noexcept
        : vm_(vm), before_(vm.heap_.exchange_ceiling(Heap::kNoCeiling)) {}
    ~Pause() { vm_.heap_.exchange_ceiling(before_); }
    Pause(const Pause&) = delete;
    Pause& operator=(const Pause&) = delete;

   private:
    Vm& vm_;
    std::size_t before_;
  };

 private:
  // Heap::Runner
  bool is_in_request() const noexcept override;
  void stop_request() noexcept override;

  static int on_panic(lua_State* lua);
  void begin_outermost(bool is_bounded) noexcept;
  /// Returns the innermost run with an instruction budget, or null.
  Run* bounded_run() const noexcept;
  void on_watch_period() noexcept;

  VmLimits limits_;
  Heap heap_;
  // The watchdog's signal handler also uses these members, between any two instructions.
  std::atomic<Run*> run_{nullptr};             // The innermost.
  std::atomic<std::uint64_t> serial_{0};       // Identifies the outermost run.
  std::atomic<std::uint64_t> seen_serial_{0};  // The serial when the watchdog was armed.
  std::atomic<bool> is_watched_{false};
  std::atomic<bool> is_counting_{false};
  bool can_watch_ = kCanWatch;
  lua_State* main_ = nullptr;
  Watchdog watchdog_;
};

/// Returns the bytecode of the function at the top of the stack, for other states to load.
std::string dump_chunk(lua_State* lua);

}  // namespace kvferry::lua

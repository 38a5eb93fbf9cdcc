#include "lua/vm.h"

#include <algorithm>
#include <csetjmp>
#include <cstdio>
#include <utility>

#include "lua/bindings/string_patterns.h"
#include "lua/script_file.h"

#if defined(__SANITIZE_THREAD__)
/// Redirects the hardened longjmp of Debian's Lua, which ThreadSanitizer does not intercept.
/// Otherwise each error and each yield would leave frames on the sanitizer's shadow stack, and
/// every request would be slower than the one before.
extern "C" [[noreturn]] void __longjmp_chk(jmp_buf place, int value) {
  longjmp(place, value);
}
#endif

namespace kvferry::lua {
namespace {

/// A load may allocate this much more before the collector works, because a collection follows it.
constexpr int kLoadCreditKib = 4096;

Vm& vm_of(lua_State* lua) {
  return static_cast<Vm&>(Heap::of(lua)->runner());
}

void on_instructions_used(lua_State* lua, lua_Debug* /*event*/) {
  Vm::on_used_up(lua);
}

// Coroutines that scripts create always count their instructions. They cannot inherit a hook that
// is set later, and the watchdog does not know them.

void on_coroutine_step(lua_State* lua, lua_Debug* /*event*/) {
  Vm::charge(lua, kCoroutineInstructionsStep);
}

void count_in_coroutine(lua_State* coroutine) {
  if (coroutine != nullptr) {
    lua_sethook(coroutine, &on_coroutine_step, LUA_MASKCOUNT,
                static_cast<int>(kCoroutineInstructionsStep));
  }
}

/// Implements coroutine.create. The upvalue is Lua's own function.
int create_coroutine(lua_State* lua) {
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_insert(lua, 1);
  lua_call(lua, lua_gettop(lua) - 1, 1);
  count_in_coroutine(lua_tothread(lua, -1));
  return 1;
}

/// Implements coroutine.wrap in the same way.
int wrap_coroutine(lua_State* lua) {
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_insert(lua, 1);
  lua_call(lua, lua_gettop(lua) - 1, 1);
  if (lua_getupvalue(lua, -1, 1) != nullptr) {
    count_in_coroutine(lua_tothread(lua, -1));
    lua_pop(lua, 1);
  }
  return 1;
}

void replace_coroutine_functions(lua_State* lua) {
  lua_getglobal(lua, LUA_COLIBNAME);
  lua_getfield(lua, -1, "create");
  lua_pushcclosure(lua, &create_coroutine, 1);
  lua_setfield(lua, -2, "create");
  lua_getfield(lua, -1, "wrap");
  lua_pushcclosure(lua, &wrap_coroutine, 1);
  lua_setfield(lua, -2, "wrap");
  lua_pop(lua, 1);
}

int write_chunk(lua_State* /*lua*/, const void* bytes, std::size_t size, void* out) {
  static_cast<std::string*>(out)->append(static_cast<const char*>(bytes), size);
  return 0;
}

}  // namespace

Vm::Vm(const VmLimits& limits, void* owner)
    : heap_(*this),
      main_(heap_.open()),
      watchdog_(Watchdog::Callback::to<&Vm::on_watch_period>(this)) {
  set_limits(limits);
  *static_cast<void**>(lua_getextraspace(main_)) = owner;
  lua_atpanic(main_, &Vm::on_panic);
  luaL_openlibs(main_);
  replace_coroutine_functions(main_);
  replace_pattern_functions(main_);
  replace_file_loaders(main_);
}

Vm::~Vm() {
  lua_close(main_);
}

void Vm::set_limits(const VmLimits& limits) {
  limits_ = limits;
  heap_.set_limits(limits.vm_bytes_max, limits.run_bytes_max);
}

void Vm::set_load_limit(std::size_t vm_bytes_max, std::size_t kept_bytes) {
  heap_.set_limits(vm_bytes_max + std::min(kept_bytes, vm_bytes_max), Heap::kNoCeiling);
  if (run_.load(std::memory_order_relaxed) != nullptr) {
    heap_.exchange_ceiling(heap_.run_ceiling());
  } else {
    lua_gc(main_, LUA_GCSTEP, -kLoadCreditKib);
  }
}

bool Vm::is_in_request() const noexcept {
  const Run* const run = run_.load(std::memory_order_relaxed);
  return run != nullptr && run->kind_ == Run::Kind::Request;
}

void Vm::stop_request() noexcept {
  Run& run = *run_.load(std::memory_order_relaxed);
  run.lacks_memory_ = true;
  run.use_up();
}

int Vm::on_panic(lua_State* lua) {
  const char* text = lua_tostring(lua, -1);
  static_cast<void>(std::fprintf(stderr, "kvferry: Lua error outside of a script: %s\n",
                                 text == nullptr ? "(no text)" : text));
  return 0;  // Lua now aborts the process. Only a bug in kvferry leads here.
}

Vm::Run::Run(Vm& vm, lua_State* lua, Kind kind) noexcept
    : vm_(vm),
      lua_(lua),
      outer_(vm.run_.load(std::memory_order_relaxed)),
      kind_(kind),
      is_bounded_(kind == Kind::Request && vm.limits_.run_instructions_max != 0) {
  if (outer_ == nullptr) {
    vm.heap_.pace(vm.main_);
    vm.begin_outermost(is_bounded_);
  }
  std::atomic_signal_fence(std::memory_order_seq_cst);
  vm.run_.store(this, std::memory_order_relaxed);
  std::atomic_signal_fence(std::memory_order_seq_cst);
  if (vm.is_counting_.load(std::memory_order_relaxed)) [[unlikely]] {
    count();
  }
  outer_ceiling_ = vm.heap_.exchange_ceiling(vm.heap_.run_ceiling());
}

void Vm::Run::use_up() noexcept {
  is_used_up_ = true;
  is_hooked_ = true;
  lua_sethook(lua_, &on_instructions_used, LUA_MASKCOUNT, 1);
}

bool Vm::Run::is_counted_outside() const noexcept {
  for (const Run* outer = outer_; outer != nullptr; outer = outer->outer_) {
    if (outer->lua_ == lua_ && outer->is_hooked_) {
      return true;
    }
  }
  return false;
}

/// Starts counting the coroutine's instructions against the budget, unless that has begun.
void Vm::Run::count() noexcept {
  if (is_bounded_ && !is_hooked_ && !is_counted_outside()) {
    is_hooked_ = true;
    lua_sethook(lua_, &on_instructions_used, LUA_MASKCOUNT,
                static_cast<int>(vm_.limits_.run_instructions_max));
  }
}

void Vm::Run::stop_counting() noexcept {
  if (!is_counted_outside()) {
    lua_sethook(lua_, nullptr, 0, 0);
  } else if (is_used_up_) {
    lua_sethook(lua_, &on_instructions_used, LUA_MASKCOUNT,
                static_cast<int>(vm_.limits_.run_instructions_max));
  }
  if (outer_ == nullptr) {
    vm_.is_counting_.store(false, std::memory_order_relaxed);
  }
}

void Vm::begin_outermost(bool is_bounded) noexcept {
  serial_.store(serial_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  const bool is_watchable = can_watch_ && limits_.run_instructions_max >= kWatchedInstructionsMin;
  is_counting_.store(is_bounded && !is_watchable, std::memory_order_relaxed);
  if (is_bounded && is_watchable && !is_watched_.load(std::memory_order_relaxed)) [[unlikely]] {
    seen_serial_.store(serial_.load(std::memory_order_relaxed), std::memory_order_relaxed);
    is_watched_.store(true, std::memory_order_relaxed);
    can_watch_ = watchdog_.arm();
    is_counting_.store(!can_watch_, std::memory_order_relaxed);
  }
}

/// Runs when the thread has used one period of CPU time since the watchdog was armed.
void Vm::on_watch_period() noexcept {
  const Run* outermost = run_.load(std::memory_order_relaxed);
  while (outermost != nullptr && outermost->outer_ != nullptr) {
    outermost = outermost->outer_;
  }
  const std::uint64_t serial = serial_.load(std::memory_order_relaxed);
  if (outermost == nullptr || !outermost->is_bounded_ ||
      is_counting_.load(std::memory_order_relaxed)) {
    is_watched_.store(false, std::memory_order_relaxed);  // The next run arms it again.
  } else if (seen_serial_.exchange(serial, std::memory_order_relaxed) != serial) {
    watchdog_.arm();  // This run began during the period, so it gets another one.
  } else {
    is_watched_.store(false, std::memory_order_relaxed);
    is_counting_.store(true, std::memory_order_relaxed);
    for (Run* each = run_.load(std::memory_order_relaxed); each != nullptr; each = each->outer_) {
      each->count();
    }
  }
}

void Vm::on_used_up(lua_State* lua) {
  const Vm& vm = vm_of(lua);
  const Run* const innermost = vm.run_.load(std::memory_order_relaxed);
  const bool lacks_memory = innermost != nullptr && innermost->lacks_memory_;
  if (Run* const run = vm.bounded_run(); run != nullptr && !lacks_memory) {
    run->use_up();
  }
  lua_sethook(lua, &on_instructions_used, LUA_MASKCOUNT, 1);
  luaL_error(lua,
             lacks_memory
                 ? "not enough memory"
                 : "instruction budget of this request is used up (mcp.run_instruction_limit)");
  __builtin_unreachable();
}

void Vm::charge(lua_State* lua, std::uint64_t instructions) {
  const Vm& vm = vm_of(lua);
  Run* const run = vm.is_counting_.load(std::memory_order_relaxed) ? vm.bounded_run() : nullptr;
  if (run == nullptr) {
    return;
  }
  run->charged_instructions_ += instructions;
  if (run->is_used_up_ || run->charged_instructions_ > vm.limits_.run_instructions_max) {
    on_used_up(lua);
  }
}

Vm::Run* Vm::bounded_run() const noexcept {
  Run* run = run_.load(std::memory_order_relaxed);
  while (run != nullptr && !run->is_bounded_) {
    run = run->outer_;
  }
  return run;
}

std::string dump_chunk(lua_State* lua) {
  std::string bytes;
  lua_dump(lua, &write_chunk, &bytes, 0);
  return bytes;
}

}  // namespace kvferry::lua

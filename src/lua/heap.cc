#include "lua/heap.h"

#include <cstdlib>

#include "core/base/check.h"

namespace kvferry::lua {
namespace {

/// A small state may have this much garbage outside it, or each large value would cost a cycle.
constexpr std::size_t kGarbageBytesMin = std::size_t{2} << 20;
/// The frames and the stack of a usual call take blocks of at most this size.
constexpr std::size_t kFrameBytesMax = 4096;
/// The heap is full if a collection leaves less than the limit divided by this.
constexpr std::size_t kFullDivisor = 16;
/// Slots leave the limit divided by this to the objects that requests make.
constexpr std::size_t kRequestsDivisor = 8;
/// The slots of each function may take the limit divided by this, unless the heap is full.
constexpr std::size_t kAssuredDivisor = 256;

}  // namespace

lua_State* Heap::open() {
  lua_State* const lua = lua_newstate(&Heap::allocate, this);
  KVF_CHECK(lua != nullptr);
  // Lua does not report the end of a cycle, so each cycle finalizes this unreachable object.
  lua_newuserdatauv(lua, 0, 0);
  lua_newtable(lua);
  lua_pushcfunction(lua, &Heap::on_cycle);
  lua_setfield(lua, -2, "__gc");
  lua_setmetatable(lua, -2);
  lua_pop(lua, 1);
  return lua;
}

int Heap::on_cycle(lua_State* lua) {
  Heap& heap = *of(lua);
  ++heap.gc_runs_;
  heap.note_collection();
  // Setting the metatable again makes the next cycle finalize the object too, and cannot fail.
  lua_getmetatable(lua, 1);
  lua_setmetatable(lua, 1);
  return 0;
}

Heap* Heap::of(lua_State* lua) {
  void* heap = nullptr;
  return lua_getallocf(lua, &heap) == &Heap::allocate ? static_cast<Heap*>(heap) : nullptr;
}

void Heap::set_limits(std::size_t bytes_max, std::size_t run_bytes_max) {
  bytes_max_ = bytes_max;
  run_bytes_max_ = run_bytes_max;
  schedule_collection();
}

void Heap::set_gc_ratio(double ratio) {
  gc_ratio_ = ratio;
  schedule_collection();
}

void Heap::note_collection() noexcept {
  live_bytes_ = used_bytes_;
  schedule_collection();
}

void Heap::schedule_collection() noexcept {
  const std::size_t room = bytes_max_ - std::min(live_bytes_, bytes_max_);
  is_full_ = room < bytes_max_ / kFullDivisor;
  // This allows twice the growth of Lua's own schedule, so that Lua normally starts first.
  const double growth = std::max(2 * (gc_ratio_ - 1) * static_cast<double>(live_bytes_),
                                 static_cast<double>(kGarbageBytesMin));
  collect_at_ =
      live_bytes_ +
      (is_full_ ? bytes_max_ / 2
                : static_cast<std::size_t>(std::min(growth, static_cast<double>(room) / 2)));
}

void Heap::count_outside(std::size_t before, std::size_t after) noexcept {
  used_bytes_ = used_bytes_ - before + after;
  if (after > before && ceiling_ < bytes_max_) {
    ceiling_ = std::min(ceiling_ + (after - before), bytes_max_);
  }
}

/// One function may take twice as much as it leaves, which is at most 58 % of the limit. However
/// many functions wait for a frozen backend, a function with fewer slots can still grow.
bool Heap::has_room_for(std::size_t share_bytes) {
  const std::size_t for_slots = bytes_max_ - bytes_max_ / kRequestsDivisor;
  const std::size_t room = for_slots - std::min(live_bytes_, for_slots);
  const bool has_room = live_bytes_ + bytes_max_ / kFullDivisor <= bytes_max_ &&
                        share_bytes <= std::max(2 * room, bytes_max_ / kAssuredDivisor);
  has_refused_ = has_refused_ || !has_room;
  return has_room;
}

void* Heap::allocate(void* self, void* block, std::size_t old_size, std::size_t new_size) {
  Heap& heap = *static_cast<Heap*>(self);
  if (heap.profile_ != nullptr) [[unlikely]] {
    heap.profile_->note(block, old_size, new_size);
  }
  // For a new object, Lua passes its type as the old size.
  const bool is_object = block == nullptr && std::exchange(old_size, 0) != 0;
  const std::size_t total_bytes = heap.used_bytes_ - old_size + new_size;
  // Lua's allocator is meant to be a realloc.
  // NOLINTBEGIN(cppcoreguidelines-no-malloc,cppcoreguidelines-owning-memory)
  if (new_size == 0) {
    heap.used_bytes_ = total_bytes;
    std::free(block);
    return nullptr;
  }
  if (new_size > old_size) {
    if ((total_bytes > heap.ceiling_ || heap.refused_size_ != 0) &&
        !heap.admit(new_size, total_bytes, is_object)) [[unlikely]] {
      return nullptr;
    }
    if (kCanFailAllocations && heap.is_to_fail()) [[unlikely]] {
      return nullptr;
    }
  }
  void* const moved = block == nullptr ? std::malloc(new_size) : std::realloc(block, new_size);
  // NOLINTEND(cppcoreguidelines-no-malloc,cppcoreguidelines-owning-memory)
  if (moved != nullptr) {
    heap.last_block_ = moved;
    heap.used_bytes_ = total_bytes;
  }
  return moved;
}

/// Decides on an allocation of `size` bytes that exceeds the ceiling, or follows a refusal.
bool Heap::admit(std::size_t size, std::size_t total_bytes, bool is_object) noexcept {
  // A call may need a frame or a larger stack. Refusing those would fail every request, even one
  // that frees memory.
  const bool fits = total_bytes <= ceiling_ ||
                    (!is_object && size <= kFrameBytesMax && total_bytes <= 2 * bytes_max_);
  if (std::exchange(refused_size_, 0) == size) {
    note_collection();
    is_full_ = is_full_ || !fits;
    return fits;
  }
  if (fits) {
    return true;
  }
  has_refused_ = true;
  // A leaking table doubles, so the grant covers that. A larger block costs more than a collection.
  if (is_full_ && size <= 2 * live_bytes_ && runner_.is_in_request()) {
    if (total_bytes <= 2 * bytes_max_) {
      runner_.stop_request();
      return true;
    }
    has_overflowed_ = true;
  }
  refused_size_ = size;
  return false;
}

bool Heap::is_to_fail() noexcept {
  // No failure is injected while no script runs.
  if (fault_.countdown == 0 || ceiling_ == kNoCeiling) {
    return false;
  }
  const bool fails_each = fault_.failing == Failing::Each;
  if (fails_each && !runner_.is_in_request()) {
    return false;
  }
  if (fault_.countdown > 1) {
    --fault_.countdown;
    return false;
  }
  if (!std::exchange(fault_.has_failed, true)) {
    return true;
  }
  // This is Lua's last attempt, after an emergency garbage collection.
  if (fails_each) {
    fault_ = Fault{.countdown = fault_.each, .each = fault_.each, .failing = Failing::Each};
  } else if (fault_.failing == Failing::One) {
    fault_.countdown = 0;
  }
  return true;
}

}  // namespace kvferry::lua

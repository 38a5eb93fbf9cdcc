#include "lua/background_collector.h"

#include <algorithm>

namespace kvferry::lua {
namespace {

constexpr std::size_t kIdleGarbageBytesMax = std::size_t{256} * 1024;
/// The first cycle may have begun earlier. If it has not, it runs the finalizers, and the second
/// one frees their objects.
constexpr int kCyclesPerCollection = 2;

}  // namespace

BackgroundCollector::BackgroundCollector(net::Loop& loop, Vm& vm)
    : loop_(loop), vm_(vm), task_(net::Task::Callback::to<&BackgroundCollector::step>(this)) {}

void BackgroundCollector::start() {
  cycles_left_ = kCyclesPerCollection;
  loop_.defer(task_);
}

void BackgroundCollector::review() {
  const std::size_t used_bytes = vm_.heap().used_bytes();
  live_bytes_ = std::min(live_bytes_, used_bytes);
  const bool is_idle = used_bytes == std::exchange(sampled_bytes_, used_bytes);
  if (cycles_left_ == 0 && (vm_.heap().take_shortage() ||
                            (is_idle && used_bytes - live_bytes_ > kIdleGarbageBytesMax))) {
    start();
  }
}

void BackgroundCollector::step() {
  lua_State* const lua = vm_.main();
  // A script may have chosen the generational mode, whose steps end no cycle. Entering it does one.
  const bool is_generational = lua_gc(lua, LUA_GCINC, 0, 0, 0) == LUA_GCGEN;
  if (is_generational) {
    lua_gc(lua, LUA_GCGEN, 0, 0);
  }
  if ((is_generational || lua_gc(lua, LUA_GCSTEP, 0) != 0) && --cycles_left_ == 0) {
    live_bytes_ = vm_.heap().used_bytes();
  } else {
    loop_.defer(task_);
  }
}

}  // namespace kvferry::lua

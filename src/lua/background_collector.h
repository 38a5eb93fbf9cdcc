// BackgroundCollector runs Lua's garbage collector in steps, one per event-loop iteration. Only
// allocations drive Lua's own schedule, so without it the garbage of a burst or a reload would stay
// for as long as the scripts allocate nothing.
//
// Threads: one worker.
#pragma once

#include <cstddef>

#include "core/net/loop.h"
#include "lua/vm.h"

namespace kvferry::lua {

class BackgroundCollector {
 public:
  /// `loop` and `vm` must outlive it.
  BackgroundCollector(net::Loop& loop, Vm& vm);

  /// Collects everything that is unreachable now.
  void start();
  /// Starts a collection if memory is short, or if the state is idle and may hold much garbage.
  /// Call it about once a second.
  void review();
  /// Reports that objects have become unreachable which the last collection may have kept.
  void note_garbage() { live_bytes_ = 0; }

 private:
  void step();

  net::Loop& loop_;
  Vm& vm_;
  net::Task task_;
  int cycles_left_ = 0;
  std::size_t live_bytes_ = 0;     // The size of the state after the last of these collections.
  std::size_t sampled_bytes_ = 0;  // Its size at the last review().
};

}  // namespace kvferry::lua

// HeapTrimmer returns the free pages of the C library's heap to the system.
//
// glibc by itself shrinks only the end of a heap, so one live object keeps all the memory that a
// burst has freed below it. Trimming locks each heap in turn, and a busy process soon needs the
// pages again, so it is rare under load. With another C library this class does nothing.
//
// Threads: control.
#pragma once

#include "core/base/clock.h"
#include "core/net/loop.h"
#include "core/net/timer.h"

namespace kvferry::cli {

/// Returns the time between two trims. `load` is the share of one CPU that the process has used
/// lately, and `cost` is the CPU time of the last trim.
base::Nanos heap_trim_interval(double load, base::Nanos cost);

class HeapTrimmer {
 public:
  /// `loop` must outlive the trimmer.
  explicit HeapTrimmer(net::Loop& loop);
  HeapTrimmer(const HeapTrimmer&) = delete;
  HeapTrimmer& operator=(const HeapTrimmer&) = delete;

 private:
  void on_timer();

  net::Loop& loop_;
  net::Timer timer_;
  base::SteadyTime trimmed_at_{};
  base::Nanos cost_{0};
  base::Nanos process_time_{0};  // The CPU time of the process when the timer was armed.
};

}  // namespace kvferry::cli

#include "server/cli/process/heap_trimmer.h"

#include <algorithm>
#include <chrono>
#include <malloc.h>

#include "core/base/cpu_time.h"
#include "server/runtime/worker/own_heap.h"

namespace kvferry::cli {
namespace {

constexpr base::Seconds kLoadSampleInterval{1};
constexpr double kQuietLoadMax = 0.1;
constexpr base::Seconds kQuietTrimInterval{2};
constexpr base::Seconds kBusyTrimInterval{30};
/// Trimming takes at most 1 % of one CPU, however large and fragmented the heap is.
constexpr int kTrimIntervalPerCost = 100;

#if defined(__GLIBC__)
/// Makes free(3) shrink a worker's heap, whose end malloc_trim(3) skips. free(3) does so only
/// beyond a threshold, which glibc raises to as much as 64 MiB unless it is set. Setting it also
/// fixes the size from which a block gets its own mapping. A busy process keeps a longer end, or
/// each request with a large value would fault the pages of its buffers in again.
void limit_heap_ends(bool is_busy) {
  constexpr int kQuietEndBytesMax = 4 * 1024 * 1024;
  constexpr int kBusyEndBytesMax = 32 * 1024 * 1024;
  constexpr int kHeapBlockBytesMax = 4 * 1024 * 1024;
  // NOLINTBEGIN(concurrency-mt-unsafe): glibc locks
  mallopt(M_TRIM_THRESHOLD, is_busy ? kBusyEndBytesMax : kQuietEndBytesMax);
  mallopt(M_MMAP_THRESHOLD, kHeapBlockBytesMax);
  // NOLINTEND(concurrency-mt-unsafe)
}
void release_free_pages() {
  static_cast<void>(malloc_trim(0));
}
#else
void limit_heap_ends(bool /*is_busy*/) {}
void release_free_pages() {}
#endif

}  // namespace

base::Nanos heap_trim_interval(double load, base::Nanos cost) {
  return std::max<base::Nanos>(load > kQuietLoadMax ? kBusyTrimInterval : kQuietTrimInterval,
                               cost * kTrimIntervalPerCost);
}

HeapTrimmer::HeapTrimmer(net::Loop& loop)
    : loop_(loop), timer_(net::Timer::Callback::to<&HeapTrimmer::on_timer>(this)) {
  limit_heap_ends(true);
  loop_.timers().arm(timer_, loop_.now() + kLoadSampleInterval);
}

void HeapTrimmer::on_timer() {
  const std::chrono::duration<double> used = base::process_cpu_time() - process_time_;
  const double load = used / kLoadSampleInterval;
  limit_heap_ends(load > kQuietLoadMax);
  runtime::shrink_own_heap();
  if (loop_.now() - trimmed_at_ >= heap_trim_interval(load, cost_)) {
    const base::Nanos before = base::thread_cpu_time();
    release_free_pages();
    cost_ = base::thread_cpu_time() - before;
    trimmed_at_ = loop_.now();
  }
  process_time_ = base::process_cpu_time();
  loop_.timers().arm(timer_, loop_.now() + kLoadSampleInterval);
}

}  // namespace kvferry::cli

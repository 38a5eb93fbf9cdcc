// The part of returning memory that each thread must do itself; cli::HeapTrimmer does the rest.
//
// Threads: Any.
#pragma once

#include <cstddef>
#include <new>

namespace kvferry::runtime {

/// Lets the C library return the free end of this thread's heap, if that exceeds its threshold.
/// glibc checks the end only when the thread frees a large block, which an idle thread never does.
inline void shrink_own_heap() {
  constexpr std::size_t kLargeBlockBytes = std::size_t{64} << 10;
  void* const volatile block = ::operator new(kLargeBlockBytes);
  ::operator delete(block);
}

}  // namespace kvferry::runtime

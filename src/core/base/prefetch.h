// prefetch() loads memory into the CPU cache ahead of its use. Any address is safe.
//
// With thousands of requests in flight, a request's state has left the cache by the time it is
// needed again. Code that walks a queue therefore prefetches the next entry.
#pragma once

#include <cstddef>

namespace kvferry::base {

inline constexpr std::size_t kCacheLineBytes = 64;

inline void prefetch(const void* at, std::size_t bytes = kCacheLineBytes) noexcept {
  if (at == nullptr) {
    return;
  }
  const char* const first = static_cast<const char*>(at);
#pragma GCC unroll 8  // Sizes are constants, and a loop takes four instructions per line.
  for (std::size_t offset = 0; offset < bytes; offset += kCacheLineBytes) {
    __builtin_prefetch(first + offset);
    // To g++ a loop of nothing but hints has no effect, and it drops all of it.
    asm volatile("");
  }
}

}  // namespace kvferry::base

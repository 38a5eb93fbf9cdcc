// Asks for memory ahead of its use. Never faults, whatever the address.
//
// With thousands of requests in flight the state of each has left the cache when its turn comes
// again; who knows which one is next fetches it while this one is served.
#pragma once

#include <cstddef>

namespace kvferry::base {

inline constexpr std::size_t kCacheLineBytes = 64;

/// The first `bytes` from `at` on.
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

// These assertions detect bugs in kvferry. A failure that a peer, a disk or a user can cause must
// be an error value instead.
//
// KVF_CHECK is always on. KVF_DCHECK runs only in debug builds; use it for conditions that cost
// more than a comparison.
#pragma once

namespace kvferry::base {

/// Writes where and what failed to standard error, then aborts.
[[noreturn]] void check_failed(const char* condition, const char* file, int line) noexcept;

}  // namespace kvferry::base

#define KVF_CHECK(condition)                                         \
  do {                                                               \
    if (!(condition)) [[unlikely]] {                                 \
      ::kvferry::base::check_failed(#condition, __FILE__, __LINE__); \
    }                                                                \
  } while (false)

#ifdef NDEBUG
#define KVF_DCHECK(condition) static_cast<void>(sizeof(!(condition)))
#else
#define KVF_DCHECK(condition) KVF_CHECK(condition)
#endif

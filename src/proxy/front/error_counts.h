// ErrorCounts counts the errors sent to Redis clients by their first word, such as WRONGTYPE.
//
// Limits:  Scripts and backends may use any number of words. Those beyond kErrorKindsMax count as
//          kOtherErrors.
// Threads: Only the owning thread calls add(). Any thread may call for_each().
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <string_view>

#include "core/base/counter.h"

namespace kvferry::front {

inline constexpr std::size_t kErrorKindsMax = 64;
/// Longer words are truncated.
inline constexpr std::size_t kErrorWordBytesMax = 24;
inline constexpr std::string_view kOtherErrors = "OTHER";

/// Returns the first word of a RESP2 or RESP3 error reply, or "ERR" if that is not an error code.
/// The result may point into `reply`.
std::string_view error_kind(std::string_view reply) noexcept;

class ErrorCounts {
 public:
  /// Counts `reply`, which must be an error reply.
  void add(std::string_view reply) noexcept;

  /// Calls `use(kind, count)` for each kind that has occurred.
  template <typename Use>
  void for_each(Use use) const {
    const std::size_t count = count_.load(std::memory_order_acquire);
    for (std::size_t i = 0; i < count; ++i) {
      use(std::string_view(kinds_[i].word.data(), kinds_[i].size), kinds_[i].count.get());
    }
  }

 private:
  struct Kind {
    std::array<char, kErrorWordBytesMax> word{};
    std::size_t size = 0;
    base::Counter count;
  };

  std::array<Kind, kErrorKindsMax> kinds_;
  std::atomic<std::size_t> count_{0};  // Of the kinds below it, only the counts change.
};

}  // namespace kvferry::front

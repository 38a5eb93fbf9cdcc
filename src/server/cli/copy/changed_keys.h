// ChangedKeys: the keys that wait to be copied again, each once and the oldest first.
//
// Its size is bounded. When it overflows, it forgets all keys and reports a gap, which only a pass
// over all keys can close.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include "core/base/clock.h"

namespace kvferry::cli {

class ChangedKeys {
 public:
  static constexpr std::size_t kBytesMax = std::size_t{16} << 20;
  /// Each key counts with this much more than its name.
  static constexpr std::size_t kKeyOverheadBytes = 128;

  /// Adds the keys that a push of CLIENT TRACKING names. It accepts any bytes. A flush, and a push
  /// that it cannot read, leave a gap.
  void add_push(std::string_view push, base::SteadyTime now);
  void add(std::string_view key, base::SteadyTime now);
  void add_gap();

  /// Removes and returns up to `count` keys.
  std::vector<std::string> take(std::size_t count);
  /// Returns whether there has been a gap since the last call.
  bool take_gap() noexcept { return std::exchange(has_gap_, false); }

  bool contains(std::string_view key) const { return names_.contains(key); }
  std::size_t size() const noexcept { return queue_.size(); }
  /// Returns when the key that has waited longest was named.
  std::optional<base::SteadyTime> oldest() const;

 private:
  struct Change {
    std::string key;
    base::SteadyTime time;
  };

  std::deque<Change> queue_;
  std::unordered_set<std::string_view> names_;  // They point into `queue_`.
  std::size_t bytes_ = 0;
  bool has_gap_ = false;
};

}  // namespace kvferry::cli

// AgreedInfo holds the fields of INFO that describe how a pool's servers keep their data, as far as
// all servers report the same value. Frameworks read them, maxmemory_policy above all.
//
// INFO never waits for a server, because clients send it when they connect. It shows the values
// that the control thread has last collected, and that thread renews them while they are read.
//
// Threads: Any. A lock guards the fields.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace kvferry::pool {

struct AgreedField {
  std::string_view section;  // The title of its section in INFO.
  std::string_view name;
};
inline constexpr auto kAgreedFields = std::to_array<AgreedField>({
    {"Server", "server_name"},
    {"Server", "valkey_version"},
    {"Memory", "maxmemory"},
    {"Memory", "maxmemory_human"},
    {"Memory", "maxmemory_policy"},
    {"Memory", "mem_allocator"},
    {"Persistence", "rdb_last_bgsave_status"},
    {"Persistence", "aof_enabled"},
    {"Persistence", "aof_last_bgrewrite_status"},
    {"Persistence", "aof_last_write_status"},
});

/// One value for each of kAgreedFields. It is empty if the field is missing or disputed.
using InfoValues = std::array<std::string, kAgreedFields.size()>;

/// Clears each of `agreed` that differs from `values`. If `agreed` is unset, it becomes `values`.
inline void keep_agreed(std::optional<InfoValues>& agreed, const InfoValues& values) {
  if (!agreed) {
    agreed = values;
  }
  for (std::size_t i = 0; i < values.size(); ++i) {
    if ((*agreed)[i] != values[i]) {
      (*agreed)[i].clear();
    }
  }
}

class AgreedInfo {
 public:
  /// Returns nothing until a server has answered.
  std::optional<InfoValues> read() const {
    was_read_.store(true, std::memory_order_relaxed);
    const std::lock_guard lock(mutex_);
    return values_;
  }
  void set(std::optional<InfoValues> values) {
    const std::lock_guard lock(mutex_);
    values_ = std::move(values);
  }
  /// Returns whether read() was called since the last call of this function.
  bool take_demand() { return was_read_.exchange(false, std::memory_order_relaxed); }

 private:
  mutable std::mutex mutex_;
  std::optional<InfoValues> values_;
  mutable std::atomic<bool> was_read_{false};
};

}  // namespace kvferry::pool

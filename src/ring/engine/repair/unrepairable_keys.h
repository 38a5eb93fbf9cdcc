// UnrepairableKeys: the keys that this replica lacks and cannot copy, because they are too large or
// its store has rejected them.
//
// Threads: one.
// Lifetime: The Node owns it.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "core/base/log.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

struct NodeRuntime;

/// Keys beyond this number are not remembered.
inline constexpr std::size_t kUnrepairableKeysMax = 10'000;

class UnrepairableKeys {
 public:
  explicit UnrepairableKeys(const NodeRuntime& node) noexcept : node_(node) {}

  std::size_t count() const noexcept { return keys_.size(); }
  /// Whether an earlier pull found this very version too large to copy.
  bool is_too_large(const Record& record) const;

  /// Remembers the key, and logs a warning.
  void note(const Record& record, bool is_too_large);
  /// Forgets `key` if it is now erased, or has at least the missing version.
  void on_written(const std::string& key, const Version& version);
  /// Forgets the versions before `synced`. The replica has all of those that still exist.
  void on_synced(const Stamp& synced);

 private:
  struct Missing {
    Version version{};
    bool is_too_large = false;
  };

  const NodeRuntime& node_;
  std::map<std::string, Missing> keys_;
  base::LogThrottle throttle_;
};

}  // namespace kvferry::convergence

// DenialLog keeps the recent denials for ACL LOG. Equal denials within a minute share one entry,
// which counts them.
// A new entry evicts the oldest one when the log has kLogEntriesMax entries.
//
// Source:    ACL LOG of redis-server 7.0.
// Lifetime:  The log and the results of list() keep the views `reason` and `context`, so pass
//            string literals for them.
// Threads:   It is thread-safe. Only denials and ACL LOG take its lock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"

namespace kvferry::acl {

inline constexpr std::size_t kLogEntriesMax = 128;
inline constexpr base::Seconds kLogGroupingTime{60};

/// Describes one denied request.
struct DeniedUse {
  std::string_view reason;   // command, key, channel or auth.
  std::string_view context;  // toplevel or multi.
  std::string object;        // The name of the command, key or channel.
  std::string user;
  std::string client;  // As CLIENT LIST shows it.
};

class DenialLog {
 public:
  struct Entry {
    DeniedUse use;
    std::uint64_t count = 1;
    base::SteadyTime last;
  };

  void add(DeniedUse use, base::SteadyTime now);
  /// Returns up to `entries_max` entries, newest first.
  std::vector<Entry> list(std::size_t entries_max) const;
  void clear();

 private:
  mutable std::mutex mutex_;
  std::vector<Entry> entries_;  // The newest one is the last.
};

}  // namespace kvferry::acl

// KnownScripts records the Lua scripts that one worker has seen a server run, so the server has
// them.
//
// A server loses its scripts on a restart, which shows as a new connection, and on SCRIPT FLUSH.
// The caller must change `epoch` on both events, which empties the set.
//
// Threads: one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_map>

#include "core/base/clock.h"
#include "core/protocol/redis_commands/script_cache.h"

namespace kvferry::pool {

class KnownScripts {
 public:
  /// At this limit, far above normal use, the set is emptied and learned again.
  static constexpr std::size_t kScriptsMax = 4096;
  /// The interval at which a script in use is refreshed in the ScriptCache.
  static constexpr base::Seconds kRenewal{60};

  enum class Answer : std::uint8_t {
    Unknown,
    Known,
    Due,  // Known, and the caller should refresh it in the ScriptCache.
  };

  Answer has(const redis::ScriptDigest& digest, std::uint64_t epoch, base::SteadyTime now) {
    follow(epoch);
    const auto found = scripts_.find(digest);
    if (found == scripts_.end()) {
      return Answer::Unknown;
    }
    if (now - found->second < kRenewal) {
      return Answer::Known;
    }
    found->second = now;
    return Answer::Due;
  }
  void add(const redis::ScriptDigest& digest, std::uint64_t epoch, base::SteadyTime now) {
    follow(epoch);
    if (scripts_.size() >= kScriptsMax) {
      scripts_.clear();
    }
    scripts_.try_emplace(digest, now);
  }
  void remove(const redis::ScriptDigest& digest) { scripts_.erase(digest); }

 private:
  void follow(std::uint64_t epoch) {
    if (epoch != epoch_) {
      epoch_ = epoch;
      scripts_.clear();
    }
  }

  std::unordered_map<redis::ScriptDigest, base::SteadyTime, redis::ScriptDigest::Hash> scripts_;
  std::uint64_t epoch_ = 0;
};

}  // namespace kvferry::pool

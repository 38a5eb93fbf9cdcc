// KnownScripts: which Lua scripts a server has, as far as one worker knows: those that it has run.
//
// A server may lose them all: when it is started anew, which a new connection tells, and when it is
// told to. Both are in the epoch that the user hands in; another one empties the set.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_map>

#include "base/clock.h"
#include "pool/redis/script_cache.h"

namespace kvferry::pool {

class KnownScripts {
 public:
  /// More than any application has; beyond, all are forgotten and learned anew.
  static constexpr std::size_t kScriptsMax = 4096;
  /// How often the cache is told that a script is still in use.
  static constexpr base::Seconds kRenewal{60};

  enum class Answer : std::uint8_t {
    Unknown,
    Known,
    Due,  // Known, and the cache is to be told again that it is in use.
  };

  Answer has(const ScriptDigest& digest, std::uint64_t epoch, base::SteadyTime now) {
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
  void add(const ScriptDigest& digest, std::uint64_t epoch, base::SteadyTime now) {
    follow(epoch);
    if (scripts_.size() >= kScriptsMax) {
      scripts_.clear();
    }
    scripts_.try_emplace(digest, now);
  }
  void remove(const ScriptDigest& digest) { scripts_.erase(digest); }

 private:
  void follow(std::uint64_t epoch) {
    if (epoch != epoch_) {
      epoch_ = epoch;
      scripts_.clear();
    }
  }

  std::unordered_map<ScriptDigest, base::SteadyTime, ScriptDigest::Hash> scripts_;
  std::uint64_t epoch_ = 0;
};

}  // namespace kvferry::pool

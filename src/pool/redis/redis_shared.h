// RedisShared: what all workers share of a pool of Redis servers, beside what control publishes.
// Kept over reloads.
//
// Threads:   any. Counters are for rare events: workers write the same words.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "pool/redis/scan_positions.h"
#include "pool/redis/script_cache.h"

namespace kvferry::pool {

/// What is counted of a pool that has no place in the counters of a backend or a listener.
enum class RedisEvent : std::uint8_t {
  ScriptLoaded,       // A server got a script that a client has named by its SHA1.
  ScriptMissing,      // A client was told NOSCRIPT.
  ScanTopologyBreak,  // SCAN went on with a cursor that was made for other servers.
  PartialNull,        // Nulls, or a smaller sum, stand for what a server did not answer.
  FunctionsCopied,    // A server got the functions of another.
  UserOpened,         // A user of the servers got connections (auth_mode: passthrough).
  LoginLost,          // A server takes the password no more with which clients have logged in.
  Moved,              // A cluster node has replied with MOVED.
  Asked,              // A cluster node has replied with ASK.
  TriedAgain,         // A request was repeated after TRYAGAIN, CLUSTERDOWN or READONLY.
  RedirectFailed,     // A client got an error because a redirect could not be followed.
};
inline constexpr std::array<std::string_view, 11> kRedisEventNames = {"script_loaded",
                                                                      "script_missing",
                                                                      "scan_topology_break",
                                                                      "partial_null",
                                                                      "functions_copied",
                                                                      "user_opened",
                                                                      "login_lost",
                                                                      "moved",
                                                                      "asked",
                                                                      "tried_again",
                                                                      "redirect_failed"};

class RedisCounts {
 public:
  void add(RedisEvent event) noexcept {
    counts_.at(static_cast<std::size_t>(event)).fetch_add(1, std::memory_order_relaxed);
  }
  std::uint64_t get(RedisEvent event) const noexcept {
    return counts_.at(static_cast<std::size_t>(event)).load(std::memory_order_relaxed);
  }

 private:
  std::array<std::atomic<std::uint64_t>, kRedisEventNames.size()> counts_{};
};

/// The counters of CLIENT TRACKING and tracked near caches. All but `keys` count invalidations,
/// once for each client or near cache that receives one.
struct TrackingCounts {
  std::atomic<std::uint64_t> keys{0};  // In the tables of all workers.
  std::atomic<std::uint64_t> changed{0};
  std::atomic<std::uint64_t> evicted{0};
  std::atomic<std::uint64_t> reset{0};
};

struct RedisShared {
  ScriptCache scripts;
  ScanPositions positions;
  RedisCounts counts;
  TrackingCounts tracking;
};

}  // namespace kvferry::pool

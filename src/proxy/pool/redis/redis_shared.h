// RedisShared holds the mutable state that all workers share for one Redis pool. It survives
// reloads.
//
// Threads: any. All workers write to the same counters, so use them only for rare events.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/protocol/redis_commands/script_cache.h"
#include "proxy/pool/redis/agreed_info.h"
#include "proxy/pool/redis/scan_positions.h"

namespace kvferry::pool {

/// The events of a pool that belong to no single backend or listener.
enum class RedisEvent : std::uint8_t {
  ScriptLoaded,       // A script was loaded into a server for EVALSHA.
  ScriptMissing,      // A client received NOSCRIPT.
  ScanTopologyBreak,  // SCAN was sent a cursor from a different set of servers.
  PartialNull,        // A reply has nulls or a smaller sum because a server failed.
  FunctionsCopied,    // Functions were copied from one server to another.
  UserOpened,         // Connections were opened for a user (auth_mode: passthrough).
  LoginLost,          // A server now rejects the password of logged-in clients.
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

/// The counters of CLIENT TRACKING and tracked near caches. All but the first two count
/// invalidations, once for each client or near cache that receives one.
struct TrackingCounts {
  std::atomic<std::uint64_t> keys{0};   // In the tables of all workers.
  std::atomic<std::uint64_t> items{0};  // Each of those keys counts once for each of its listeners.
  std::atomic<std::uint64_t> changed{0};
  std::atomic<std::uint64_t> evicted{0};
  std::atomic<std::uint64_t> reset{0};
};

struct RedisShared {
  redis::ScriptCache scripts;
  ScanPositions positions;
  RedisCounts counts;
  TrackingCounts tracking;
  AgreedInfo info;
};

}  // namespace kvferry::pool

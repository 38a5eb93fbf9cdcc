// FrontSums: what all listeners have done on all workers; PubsubSums: what their clients hear.
//
// Threads: any; it only reads counters, under the registry's lock.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <string>

#include "front/service_stats.h"
#include "protocol/memcache/command.h"
#include "protocol/memcache/reply.h"
#include "stats/stats_registry.h"

namespace kvferry::stats {

struct FrontSums {
  std::uint64_t connections = 0;
  std::uint64_t accepted = 0;
  std::uint64_t rejected = 0;
  std::uint64_t bytes_received = 0;
  std::uint64_t bytes_sent = 0;
  std::uint64_t authentications = 0;
  std::uint64_t authentications_failed = 0;
  std::uint64_t idle_kicks = 0;
  std::uint64_t yields = 0;
  std::uint64_t parse_errors = 0;
  std::uint64_t memory_refusals = 0;
  std::uint64_t inflight = 0;
  std::array<std::uint64_t, memcache::kCommandCount> requests{};
  std::array<std::uint64_t, front::kReplyCodeCount> replies{};

  std::uint64_t of(std::initializer_list<memcache::Command> commands) const {
    std::uint64_t sum = 0;
    for (const memcache::Command command : commands) {
      sum += requests[static_cast<std::size_t>(command)];
    }
    return sum;
  }
  std::uint64_t of(memcache::ReplyCode code) const {
    return replies[static_cast<std::size_t>(code)];
  }
};

FrontSums sum_fronts(StatsRegistry& registry);

/// Publish/subscribe of one pool, or of all, on all workers.
struct PubsubSums {
  std::array<std::uint64_t, call::kChannelKinds> heard{};  // Channels, patterns, shard channels.
  std::uint64_t subscribers = 0;
  std::uint64_t messages = 0;
  std::uint64_t deliveries = 0;
  std::uint64_t gaps = 0;
};

/// By pool; the embedded store has no name.
std::map<std::string, PubsubSums> sum_pubsubs_by_pool(StatsRegistry& registry);
PubsubSums sum_pubsubs(StatsRegistry& registry);

}  // namespace kvferry::stats

#include "stats/metrics.h"

#include <algorithm>
#include <map>
#include <type_traits>
#include <utility>

#include "protocol/redis_commands/command_table.h"
#include "stats/flash_stats.h"
#include "stats/front_sums.h"

namespace kvferry::stats {
namespace {

using ServiceEntries = std::vector<const StatsRegistry::ServiceEntry*>;
using BackendEntries = std::vector<const StatsRegistry::BackendEntry*>;

/// Groups the entries that have the same key, in the order of their first appearance. Each worker
/// has an entry of its own for each listener and backend.
template <typename Entry, typename KeyOf>
std::vector<std::vector<const Entry*>> group_entries(const std::vector<Entry>& entries,
                                                     KeyOf key_of) {
  std::vector<std::vector<const Entry*>> groups;
  std::map<std::invoke_result_t<KeyOf, const Entry&>, std::size_t> places;
  for (const Entry& entry : entries) {
    const auto [place, is_new] = places.try_emplace(key_of(entry), groups.size());
    if (is_new) {
      groups.emplace_back();
    }
    groups[place->second].push_back(&entry);
  }
  return groups;
}

std::string_view front_name(const StatsRegistry::ServiceEntry& entry) {
  return entry.pool.empty() ? std::string_view("store") : entry.pool;
}

std::uint64_t memcache_requests(const ServiceEntries& entries, std::size_t command) {
  std::uint64_t sum = 0;
  for (const StatsRegistry::ServiceEntry* const entry : entries) {
    sum += entry->stats->requests[command].get();
  }
  return sum;
}

std::uint64_t redis_requests(const ServiceEntries& entries, redis::CommandId id) {
  std::uint64_t sum = 0;
  for (const StatsRegistry::ServiceEntry* const entry : entries) {
    if (const auto* const row = entry->stats->resp.find(id); row != nullptr) {
      sum += row->calls.get() + row->rejected.get();
    }
  }
  return sum;
}

void add_latency(admin::CommandMetrics& command, const base::Histogram* latency) {
  if (latency != nullptr) {
    command.latency.add(*latency);
  }
}

/// A command takes kilobytes because of its histogram, so only those that were used are added.
void add_used_commands(std::vector<admin::CommandMetrics>& commands,
                       const ServiceEntries& entries) {
  for (std::size_t i = 0; i < memcache::kCommandCount; ++i) {
    const auto id = static_cast<memcache::Command>(i);
    if (const std::uint64_t requests = memcache_requests(entries, i); requests != 0) {
      commands.push_back({std::string(memcache::command_name(id)), requests});
      for (const StatsRegistry::ServiceEntry* const entry : entries) {
        add_latency(commands.back(), entry->stats->latencies.find(id));
      }
    }
  }
  for (std::size_t i = 0; i <= redis::command_count(); ++i) {
    const auto id = static_cast<redis::CommandId>(i);
    const std::uint64_t requests = redis_requests(entries, id);
    if (requests == 0) {
      continue;
    }
    const std::string_view name = i == redis::command_count() ? "unknown" : redis::command(id).name;
    commands.push_back({"redis:" + std::string(name), requests});
    for (const StatsRegistry::ServiceEntry* const entry : entries) {
      const auto* const row = entry->stats->resp.find(id);
      add_latency(commands.back(), row == nullptr ? nullptr : row->latency.find());
    }
  }
  commands.shrink_to_fit();
}

/// Listeners of one pool are shown together, under the address of the first.
admin::FrontMetrics begin_front(const ServiceEntries& entries) {
  admin::FrontMetrics front;
  front.name = front_name(*entries.front());
  front.address = entries.front()->address;
  add_used_commands(front.commands, entries);
  front.errors = {{"error", 0},      {"client_error", 0},   {"server_error", 0}, {"parse", 0},
                  {"memory", 0},     {"stalled_client", 0}, {"stalled_body", 0}, {"login", 0},
                  {"late_login", 0}, {"denied", 0},         {"output_limit", 0}};
  return front;
}

void add(admin::FrontMetrics& front, const front::ServiceStats& stats) {
  const auto replies = [&](memcache::ReplyCode code) {
    return stats.replies[static_cast<std::size_t>(code)].get();
  };
  front.connections += stats.connections.get();
  front.connections_total += stats.connections_accepted.get();
  front.connections_rejected += stats.connections_rejected.get();
  front.bytes_in += stats.bytes_received.get();
  front.bytes_out += stats.bytes_sent.get();
  front.connections_ended += stats.connections_ended.get();
  front.connections_aborted += stats.connections_aborted.get();
  front.forward_errors += stats.forward_errors.get();
  stats.resp.errors.for_each([&](std::string_view kind, std::uint64_t count) {
    const auto found = std::ranges::find(front.redis_errors, kind, &admin::NamedCount::name);
    if (found == front.redis_errors.end()) {
      front.redis_errors.push_back({std::string(kind), count});
    } else {
      found->value += count;
    }
  });
  front.errors[0].value += replies(memcache::ReplyCode::Error);
  front.errors[1].value += replies(memcache::ReplyCode::ClientError);
  front.errors[2].value += replies(memcache::ReplyCode::ServerError);
  front.errors[3].value += stats.parse_errors.get();
  front.errors[4].value += stats.memory_refusals.get();
  front.errors[5].value += stats.clients_stalled.get();
  front.errors[6].value += stats.bodies_stalled.get();
  front.errors[7].value += stats.authentications_failed.get();
  front.errors[8].value += stats.logins_late.get();
  front.errors[9].value += stats.denials.get();
  front.errors[10].value += stats.clients_over_limit.get();
}

admin::BackendMetrics begin_backend(const StatsRegistry::BackendEntry& entry) {
  admin::BackendMetrics backend;
  backend.pool = entry.pool;
  backend.label = entry.label;
  backend.address = entry.address;
  if (entry.health->is_down()) {
    backend.state = entry.is_ejecting ? admin::BackendState::Ejected : admin::BackendState::Down;
  }
  backend.errors.reserve(backend::kFailureKinds);
  for (std::size_t i = 0; i < backend::kFailureKinds; ++i) {
    backend.errors.push_back(
        {std::string(backend::failure_name(static_cast<call::FailureKind>(i))), 0});
  }
  return backend;
}

void add(admin::BackendMetrics& backend, const backend::BackendStats& stats) {
  backend.links += stats.links_up.get();
  backend.inflight += stats.inflight.get();
  backend.queue_bytes += stats.queue_bytes.get();
  backend.requests += stats.requests.get();
  backend.bytes_in += stats.bytes_received.get();
  backend.bytes_out += stats.bytes_sent.get();
  backend.connects += stats.connects.get();
  backend.repeats += stats.repeats.get();
  backend.late_replies += stats.late_replies.get();
  backend.pins += stats.pins.get();
  backend.waiting += stats.waiting.get();
  backend.watch_lost += stats.watch_lost.get();
  backend.cross_zone_reads += stats.cross_zone_reads.get();
  for (std::size_t i = 0; i < backend::kFailureKinds; ++i) {
    backend.errors[i].value += stats.failures[i].get();
  }
  backend.latency.add(stats.latency);
  for (const auto command :
       {memcache::Command::Get, memcache::Command::Gets, memcache::Command::Mg}) {
    backend.hits += stats.outcomes.get(command, backend::KeyOutcome::Hit);
    backend.misses += stats.outcomes.get(command, backend::KeyOutcome::Miss);
  }
  backend.hits += stats.redis_lookups.hits.get();
  backend.misses += stats.redis_lookups.misses.get();
  backend.fragments += stats.fragments.get();
  backend.links_ended += stats.links_ended.get();
  backend.links_failed += stats.links_failed.get();
  for (const auto kind : {call::FailureKind::Timeout, call::FailureKind::ConnectTimeout}) {
    backend.timeouts += stats.failures[static_cast<std::size_t>(kind)].get();
  }
  backend.unsent_calls += stats.unsent_calls.get();
  backend.awaited_bytes += stats.awaited_bytes.get();
}

std::vector<admin::FrontMetrics> sum_front_metrics(
    const std::vector<StatsRegistry::ServiceEntry>& entries) {
  const std::vector<ServiceEntries> groups = group_entries(entries, front_name);
  std::vector<admin::FrontMetrics> fronts;
  fronts.reserve(groups.size());
  for (const ServiceEntries& group : groups) {
    fronts.push_back(begin_front(group));
    for (const StatsRegistry::ServiceEntry* const entry : group) {
      add(fronts.back(), *entry->stats);
    }
  }
  return fronts;
}

std::vector<admin::BackendMetrics> sum_backend_metrics(
    const std::vector<StatsRegistry::BackendEntry>& entries) {
  const std::vector<BackendEntries> groups =
      group_entries(entries, [](const StatsRegistry::BackendEntry& entry) {
        return std::pair<std::string_view, std::string_view>(entry.pool, entry.label);
      });
  std::vector<admin::BackendMetrics> backends;
  backends.reserve(groups.size());
  for (const BackendEntries& group : groups) {
    backends.push_back(begin_backend(*group.front()));
    const StatsRegistry::Membership& membership = group.front()->membership;
    backends.back().role = membership.role;
    backends.back().shard = membership.shard;
    backends.back().zone = membership.zone;
    for (const StatsRegistry::BackendEntry* const entry : group) {
      add(backends.back(), *entry->stats);
    }
  }
  return backends;
}

}  // namespace

admin::MetricsModel collect_metrics(StatsRegistry& registry, store::Store& store) {
  admin::MetricsModel model;
  model.fronts = sum_front_metrics(registry.services());
  model.backends = sum_backend_metrics(registry.backends());
  const bool serves_store = registry.has_store_listener();
  for (const auto& [pool, sums] : sum_pubsubs_by_pool(registry)) {
    if (!pool.empty() || serves_store) {
      model.pubsubs.push_back({.pool = pool.empty() ? "store" : pool,
                               .channels = sums.heard[0],
                               .patterns = sums.heard[1],
                               .shard_channels = sums.heard[2],
                               .subscribers = sums.subscribers,
                               .messages = sums.messages,
                               .deliveries = sums.deliveries,
                               .gaps = sums.gaps});
    }
  }
  if (serves_store) {
    for (const local::StatLine& stat :
         local::store_stat_lines(registry.store_totals(), store.snapshot())) {
      model.store.push_back({std::string(stat.name), stat.value});
    }
  }
  if (const flash::Log* const log = store.config().flash) {
    for (const local::StatLine& stat :
         flash_stat_lines(*log, registry.store_totals(), store.snapshot())) {
      model.store.push_back({std::string(stat.name), stat.value});
    }
  }
  return model;
}

}  // namespace kvferry::stats

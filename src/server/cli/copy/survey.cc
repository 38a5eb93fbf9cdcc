#include "server/cli/copy/survey.h"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

#include "core/base/number_text.h"
#include "core/base/text.h"
#include "core/protocol/resp/reply_cursor.h"
#include "ring/stores/redis_identity/redis_state_key.h"
#include "server/cli/backup/transfer_text.h"

namespace kvferry::cli {
namespace {

/// Reads lines such as "db0:keys=5,expires=0".
KeyCounts read_keyspace(std::string_view info) {
  constexpr std::string_view kCount = "keys=";
  KeyCounts counts;
  while (!info.empty()) {
    std::string_view line = base::take_until(info, "\n");
    const std::string_view name = base::take_until(line, ":");
    if (!name.starts_with("db") || !line.starts_with(kCount)) {
      continue;
    }
    // A higher number counts as the highest, so that the key counts show those keys as missing.
    const auto number = std::min<std::uint64_t>(base::leading_number(name.substr(2)), UINT16_MAX);
    if (const std::uint64_t keys = base::leading_number(line.substr(kCount.size())); keys != 0) {
      counts[static_cast<std::uint16_t>(number)] = keys;
    }
  }
  return counts;
}

/// A server behind a pool can restart without any error for the pool's clients. A user without the
/// right to ask the servers finds none.
void add_backends(Side& side, SurveyedServers& servers) {
  constexpr std::string_view kPrefix = "backend_";
  const std::string reply = side.call(0, {"INFO", "backends"});
  for (std::string_view rest = resp::bulk_of(reply).value_or(""); !rest.empty();) {
    const std::string_view line = base::take_until(rest, "\n");
    const std::size_t end = line.find(":address=");
    if (!line.starts_with(kPrefix) || end == std::string_view::npos ||
        line.find(",state=up,role=master") == std::string_view::npos) {
      continue;
    }
    const std::string_view name = line.substr(kPrefix.size(), end - kPrefix.size());
    const std::string answer = side.call(0, {"KVFERRY", "BACKEND", name, "INFO"});
    if (const auto info = resp::bulk_of(answer)) {
      ServerFacts facts = read_server_facts(*info);
      facts.is_backend = true;
      servers.emplace(name, std::move(facts));
    } else if (answer.empty()) {
      side.reject("INFO", answer);
    }
  }
  if (reply.empty()) {
    side.reject("INFO", reply);
  }
}

KeyCounts count_by_database(Side& side) {
  const std::uint16_t selected = side.database();
  KeyCounts counts;
  for (const std::uint16_t database : side.databases()) {
    side.select(database);
    const std::string reply = side.call(0, {"DBSIZE"});
    const std::int64_t keys = resp::integer_of(reply).value_or(-1);
    if (keys < 0) {
      side.reject("DBSIZE", reply);
    } else if (keys > 0) {
      counts[database] = static_cast<std::uint64_t>(keys);
    }
  }
  side.select(selected);
  return counts;
}

/// A replica replaces all its keys when its primary restarts, and only its history shows that. A
/// primary's history says nothing, because it also changes when the first replica connects.
bool still_runs(const SurveyedServers::value_type& server, const SurveyedServers& now) {
  const auto found = now.find(server.first);
  if (found == now.end() || found->second.run != server.second.run) {
    return false;
  }
  const bool is_replica = server.second.is_replica || found->second.is_replica;
  return !is_replica || found->second.history == server.second.history;
}

}  // namespace

std::uint64_t total_of(const KeyCounts& counts) {
  std::uint64_t total = 0;
  for (const auto& [database, keys] : counts) {
    total += keys;
  }
  return total;
}

ServerFacts read_server_facts(std::string_view info) {
  const auto field = [&](std::string_view name) { return resp::info_field(info, name); };
  ServerFacts facts{.run = std::string(field("run_id")),
                    .history = std::string(field("master_replid")),
                    .keys = read_keyspace(info),
                    .evictions = base::leading_number(field("evicted_keys")),
                    .blocked_clients = base::leading_number(field("blocked_clients")),
                    .is_replica = field("role") == "slave"};
  if (const std::string_view changes = field("rdb_changes_since_last_save"); !changes.empty()) {
    facts.writes = fmt::format("{} {} {} {}", changes, field("rdb_last_save_time"),
                               field("rdb_saves"), facts.evictions);
  }
  const std::uint64_t limit = base::leading_number(field("maxmemory"));
  if (limit != 0 && !facts.run.empty() && !facts.is_replica) {
    const std::uint64_t allowed = limit + base::leading_number(field("mem_not_counted_for_evict"));
    facts.room_bytes = allowed - std::min(allowed, base::leading_number(field("used_memory")));
    facts.free_bytes = field("maxmemory_policy") == "noeviction" ? std::nullopt : facts.room_bytes;
  }
  return facts;
}

SurveyedServers survey_servers(Side& side) {
  SurveyedServers servers;
  for (std::size_t node = 0; node < side.node_count(); ++node) {
    const std::string reply = side.call(node, {"INFO"});
    if (!reply.starts_with('$')) {
      side.reject("INFO", reply);
    }
    const std::string_view info = resp::bulk_of(reply).value_or("");
    // A replica that loads a snapshot has dropped its keys, but still reports its old history.
    if (!side.is_kvferry() && resp::info_field(info, "loading") == "1") {
      side.fail(SideFailure::Temporary, "it is loading its data");
    }
    ServerFacts facts = read_server_facts(info);
    facts.is_spare = side.is_spare(node);
    if (facts.is_replica && side.is_cluster_node() && side.node_count() > 1) {
      side.fail(SideFailure::Temporary, "the cluster has other primaries now");
    }
    if (side.is_source() && resp::info_field(info, "master_link_status") == "down") {
      side.fail(SideFailure::Temporary,
                "it is a replica without a link to its primary; if that is gone for good, promote "
                "the replica with REPLICAOF NO ONE");
    }
    if (facts.run.empty()) {
      // kvferry has no run id, but it cannot restart without closing the connection.
      facts.run = fmt::format("{} {}", side.node_name(node), side.generation());
    }
    servers.emplace(side.node_name(node), std::move(facts));
  }
  if (side.is_kvferry()) {
    add_backends(side, servers);
  }
  return servers;
}

Survey survey_side(Side& side) {
  Survey survey{.servers = survey_servers(side)};
  if (side.is_kvferry()) {
    survey.keys = count_by_database(side);
    // Otherwise a count from after a restart could pass for that of the server before it.
    if (has_restarted(survey.servers, survey_servers(side))) {
      side.fail(SideFailure::Temporary, "one of its servers has just restarted or failed");
    }
    return survey;
  }
  for (const auto& [name, facts] : survey.servers) {
    for (const auto& [database, keys] : facts.keys) {
      if (side.url().database.value_or(database) == database) {
        survey.keys[database] += keys;
      }
    }
  }
  return survey;
}

bool has_own_replica(const Survey& survey) {
  return std::ranges::any_of(survey.servers, [](const auto& server) {
    return server.second.is_replica && !server.second.is_backend;
  });
}

std::string left_out_text(const Side& side, const Survey& survey) {
  std::string text;
  for (const auto& [name, facts] : survey.servers) {
    for (const auto& [database, keys] : facts.keys) {
      if (!facts.is_backend && side.url().database.value_or(database) != database) {
        text += fmt::format("{} database {} with {}", text.empty() ? "" : ",", database,
                            contents_text(keys, 0));
      }
    }
  }
  return text.empty() ? "" : "warning: the source's URL leaves out" + text;
}

bool knows_all_histories(Side& side, const Survey& survey) {
  if (!side.is_kvferry()) {
    return true;
  }
  const std::string reply = side.call(0, {"INFO", "backends"});
  if (!reply.starts_with('$')) {
    side.reject("INFO", reply);
  }
  std::size_t primaries = 0;
  for (std::string_view rest = resp::bulk_of(reply).value_or(""); !rest.empty();) {
    const std::string_view line = base::take_until(rest, "\n");
    primaries += line.find(",role=master") == std::string_view::npos ? 0U : 1U;
  }
  std::size_t known = 0;
  for (const auto& [name, facts] : survey.servers) {
    if (facts.history.empty()) {
      continue;
    }
    // A ring's node reports the history of its own store, and does not show the other nodes'.
    if (!facts.is_backend) {
      return false;
    }
    ++known;
  }
  return known == primaries;
}

/// The node's state may be in any database, also in one that the URL leaves out.
bool is_ring_store(Side& side, const Survey& survey) {
  if (side.is_kvferry() || side.is_cluster_node() || survey.servers.empty()) {
    return false;
  }
  const std::uint16_t selected = side.database();
  bool has_state = false;
  for (const auto& [database, keys] : survey.servers.begin()->second.keys) {
    side.select(database);
    const std::string reply = side.call(0, {"EXISTS", convergence::kStateKey});
    if (!reply.starts_with(':')) {
      side.reject("EXISTS, which checks that no ring uses this server", reply);
    }
    has_state = has_state || resp::integer_of(reply) == 1;
  }
  side.select(selected);
  return has_state;
}

std::uint64_t count_blocked_clients(const Survey& survey) {
  std::uint64_t count = 0;
  for (const auto& [name, facts] : survey.servers) {
    count += facts.is_backend ? 0 : facts.blocked_clients;
  }
  return count;
}

bool has_restarted(const SurveyedServers& before, const SurveyedServers& now) {
  return !std::ranges::all_of(before, [&](const auto& server) { return still_runs(server, now); });
}

/// The count of the whole side decides, because a replica or the other nodes of a ring may still
/// have the keys of a server that has come back empty.
bool has_lost_keys_in_restart(const Survey& before, const Survey& now) {
  std::uint64_t held = 0;
  std::uint64_t total = total_of(before.keys);
  for (const auto& server : before.servers) {
    const std::uint64_t keys = total_of(server.second.keys);
    if (server.second.is_spare) {
      total -= std::min(total, keys);
    } else if (!still_runs(server, now.servers)) {
      held += keys;
    }
  }
  const std::uint64_t lost = total - std::min(total, total_of(now.keys));
  return held != 0 && lost > std::min(held, total) / 2;
}

bool is_unwritten(const Side& side, const SurveyedServers& before, const SurveyedServers& now) {
  return !side.is_kvferry() && before.size() == now.size() &&
         std::ranges::all_of(before, [&](const auto& server) {
           const std::string& writes = server.second.writes;
           return !writes.empty() && still_runs(server, now) &&
                  now.at(server.first).writes == writes;
         });
}

std::uint64_t evictions_between(const SurveyedServers& before, const SurveyedServers& now) {
  std::uint64_t evictions = 0;
  for (const auto& server : before) {
    if (!server.second.is_backend && still_runs(server, now)) {
      const std::uint64_t count = now.at(server.first).evictions;
      evictions += count - std::min(count, server.second.evictions);
    }
  }
  return evictions;
}

}  // namespace kvferry::cli

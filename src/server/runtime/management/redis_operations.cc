#include "server/runtime/management/redis_operations.h"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <mutex>
#include <tuple>
#include <utility>

#include "config/choices.h"
#include "config/show.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/words.h"
#include "proxy/pool/redis/redis_pool.h"
#include "server/runtime/pools/layout_text.h"
#include "server/runtime/worker/worker_pools.h"
#include "server/stats/version.h"

namespace kvferry::runtime {
namespace {

using resp::ReplyWriter;

/// The entries of a map reply, with their values as text.
using Fields = std::vector<std::pair<std::string_view, std::string>>;

void write_fields(const Fields& fields, ReplyWriter& reply) {
  reply.map(fields.size());
  for (const auto& [name, value] : fields) {
    reply.bulk(name);
    reply.bulk(value);
  }
}

void write_no_pool(std::string_view name, ReplyWriter& reply) {
  reply.error(fmt::format("ERR kvferry: there is no pool '{}'; KVFERRY POOLS lists them", name));
}

/// Describes one lane of one worker.
struct LaneRow {
  std::size_t worker;
  std::string pool;
  std::string backend;
  int version;
  std::uint32_t database;
  backend::Backend::Load load;
};

/// Collects the lanes that the workers report, in the order of the workers.
class LaneList {
 public:
  void add(std::size_t worker, const std::string& pool_name,
           const WorkerPools<pool::RedisPool>& pools) {
    std::vector<LaneRow> rows;
    pools.for_each([&](const pool::RedisPool& pool) {
      const std::string& name = pool.options().name;
      if (!pool_name.empty() && name != pool_name) {
        return;
      }
      for (const auto& backend : pool.backends()) {
        backend->for_each_lane(
            [&](resp::Version version, std::uint32_t database, const backend::Backend& lane) {
              rows.push_back({.worker = worker,
                              .pool = name,
                              .backend = backend->server().label,
                              .version = static_cast<int>(version),
                              .database = database,
                              .load = lane.load()});
            });
      }
    });
    const std::lock_guard lock(mutex_);
    rows_.insert(rows_.end(), std::make_move_iterator(rows.begin()),
                 std::make_move_iterator(rows.end()));
  }

  std::string compose(resp::Version version) {
    const std::lock_guard lock(mutex_);
    std::ranges::sort(rows_, {}, [](const LaneRow& row) {
      return std::tie(row.worker, row.pool, row.backend, row.version, row.database);
    });
    std::string text;
    ReplyWriter reply(version, text);
    reply.array(rows_.size());
    for (const LaneRow& row : rows_) {
      write_fields({{"worker", std::to_string(row.worker)},
                    {"pool", row.pool},
                    {"backend", row.backend},
                    {"protocol", fmt::format("RESP{}", row.version)},
                    {"database", std::to_string(row.database)},
                    {"connections", std::to_string(row.load.links)},
                    {"inflight", std::to_string(row.load.inflight)}},
                   reply);
    }
    return text;
  }

 private:
  std::mutex mutex_;
  std::vector<LaneRow> rows_;
};

}  // namespace

void RedisOperations::run(const RedisOperation& operation) const {
  using Answer = void (RedisOperations::*)(const Words&, ReplyWriter&) const;
  static constexpr std::pair<std::string_view, Answer> kAnswers[] = {
      {"admit", &RedisOperations::admit},        {"drain", &RedisOperations::drain},
      {"eject", &RedisOperations::eject},        {"backends", &RedisOperations::backends},
      {"config", &RedisOperations::show_config}, {"pools", &RedisOperations::pools},
      {"reload", &RedisOperations::reload},      {"topology", &RedisOperations::topology},
      {"version", &RedisOperations::version},
  };
  std::string name = operation.words.front();
  std::ranges::transform(name, name.begin(), resp::small_letter);
  if (name == "lanes") {
    list_lanes(operation);
    return;
  }
  std::string text;
  ReplyWriter reply(operation.version, text);
  const auto* const found = std::ranges::find(kAnswers, std::string_view(name),
                                              &std::pair<std::string_view, Answer>::first);
  if (found == std::end(kAnswers)) {
    reply.error(fmt::format("ERR kvferry: '{}' is not available here", name));
  } else {
    (this->*found->second)(operation.words, reply);
  }
  operation.reply->answer(std::move(text));
}

void RedisOperations::pools(const Words& /*words*/, ReplyWriter& reply) const {
  const auto backends = setup_.registry.backends();
  reply.map(setup_.model.pools.size());
  for (const config::PoolConfig& pool : setup_.model.pools) {
    const auto keeper = setup_.keepers.find(pool.name);
    const auto* const live =
        keeper == setup_.keepers.end() ? nullptr : keeper->second->snapshot().get();
    const backend::PoolOptions& options = live == nullptr ? pool.options : live->options;
    const bool is_cluster = options.topology.kind == backend::TopologyKind::Cluster;
    // Each worker has an entry for each of its backends. A server is up unless one of them is down.
    const auto is_up = [&](const placement::ServerOptions& server) {
      return std::ranges::none_of(backends, [&](const stats::StatsRegistry::BackendEntry& entry) {
        return entry.pool == pool.name && entry.label == server.label &&
               !entry.health->is_reported_up();
      });
    };
    std::string listeners;
    for (const config::ListenerOptions& listener : pool.listeners) {
      listeners.append(listeners.empty() ? "" : " ").append(listener.endpoint.to_string());
    }
    const auto word = [](const auto& words, auto value) {
      return std::string(words[static_cast<std::size_t>(value)]);
    };
    reply.bulk(pool.name);
    write_fields(
        {{"protocol", std::string(pool.protocol_word())},
         {"listen", listeners},
         {"servers", std::to_string(options.servers.size())},
         {"up", std::to_string(std::ranges::count_if(options.servers, is_up))},
         {"distribution",
          is_cluster ? "slots" : word(config::kDistributionWords, options.placement.distribution)},
         {"hash", word(config::kHashWords, options.placement.hash)},
         {"on_down", word(config::kOnDownWords, options.on_down)}},
        reply);
  }
}

void RedisOperations::backends(const Words& words, ReplyWriter& reply) const {
  struct Sum {
    std::string address;
    std::string_view state;
    std::uint64_t connections = 0;
    std::uint64_t inflight = 0;
    std::uint64_t requests = 0;
    base::HistogramSum latency;
  };
  const std::string pool = words.size() > 1 ? words[1] : std::string();
  if (!pool.empty() && setup_.model.find_pool(pool) == nullptr) {
    write_no_pool(pool, reply);
    return;
  }
  std::map<std::string, Sum> sums;
  for (const stats::StatsRegistry::BackendEntry& entry : setup_.registry.backends()) {
    if (!pool.empty() && entry.pool != pool) {
      continue;
    }
    Sum& sum = sums[entry.pool + "/" + entry.label];
    sum.address = entry.address;
    sum.state = stats::StatsRegistry::state_of(entry, sum.state);
    sum.connections += entry.stats->links_up.get();
    sum.inflight += entry.stats->inflight.get();
    sum.requests += entry.stats->requests.get();
    sum.latency.add(entry.stats->latency);
  }
  reply.map(sums.size());
  for (const auto& [name, sum] : sums) {
    reply.bulk(name);
    write_fields({{"address", sum.address},
                  {"state", std::string(sum.state)},
                  {"connections", std::to_string(sum.connections)},
                  {"inflight", std::to_string(sum.inflight)},
                  {"requests", std::to_string(sum.requests)},
                  {"p50_usec", std::to_string(sum.latency.quantile_us(0.5))},
                  {"p99_usec", std::to_string(sum.latency.quantile_us(0.99))}},
                 reply);
  }
}

/// Lists the servers of a pool in the current placement: first the primaries, then all others.
void RedisOperations::topology(const Words& words, ReplyWriter& reply) const {
  const auto found = setup_.keepers.find(words[1]);
  if (found == setup_.keepers.end()) {
    write_no_pool(words[1], reply);
    return;
  }
  const pool::PoolSnapshot& snapshot = *found->second->snapshot();
  const std::vector<placement::Placement::Share> shares = snapshot.placement->shares();
  const std::vector<LayoutMember> members = members_of(snapshot);
  const LayoutStatus* const status = found->second->layout_status();
  reply.array(members.size());
  for (std::size_t i = 0; i < members.size(); ++i) {
    const LayoutMember& member = members[i];
    const net::Address& address = snapshot.addresses[i];
    Fields fields = {
        {"server", member.server->label},
        {"address", address.is_set() ? address.to_string() : std::string("unresolved")},
        // A fixed list of servers reports "master", because scripts rely on that word.
        {"role", status == nullptr ? "master" : std::string(member.role)},
        {"weight", std::to_string(member.server->weight)},
        {"keys", fmt::format("{:.2f}%", i < shares.size() ? shares[i].actual * 100 : 0.0)},
        {"state", snapshot.health[i]->is_reported_up() ? "up" : "down"}};
    if (status != nullptr) {
      const auto age = std::chrono::duration_cast<base::Seconds>(std::chrono::steady_clock::now() -
                                                                 status->fresh_at);
      fields.insert(fields.end(),
                    {{"shard", std::string(member.shard)},
                     {"zone", member.server->zone},
                     {"slots", slots_text(member.slots)},
                     {"problem", std::string(member.problem)},
                     {"age_seconds", std::to_string(age.count())},
                     {"usable_replicas", std::to_string(usable_replicas(snapshot, i))}});
    }
    write_fields(fields, reply);
  }
}

/// Calls `act` on the keeper of the one server whose label or "pool/label" is `name`.
template <typename Act>
void RedisOperations::act_on_server(const std::string& name, ReplyWriter& reply, Act act) const {
  std::vector<std::pair<PoolKeeper*, std::string>> found;
  for (const auto& [pool, keeper] : setup_.keepers) {
    for (const placement::ServerOptions& server : keeper->snapshot()->options.servers) {
      if (server.label == name || pool + "/" + server.label == name) {
        found.emplace_back(keeper.get(), server.label);
      }
    }
  }
  if (found.size() == 1) {
    act(*found.front().first, found.front().second);
    reply.simple("OK");
  } else if (found.empty()) {
    reply.error(
        fmt::format("ERR kvferry: there is no server '{}'; KVFERRY BACKENDS lists them", name));
  } else {
    reply.error(
        fmt::format("ERR kvferry: several pools have a server '{}'; write pool/{}", name, name));
  }
}

void RedisOperations::eject(const Words& words, ReplyWriter& reply) const {
  act_on_server(words[1], reply, [](PoolKeeper& keeper, const std::string& label) {
    keeper.take_out(label, base::Millis(0));
  });
}

void RedisOperations::drain(const Words& words, ReplyWriter& reply) const {
  constexpr std::int64_t kSecondsDefault = 30;
  constexpr std::int64_t kSecondsMax = 86'400;
  std::int64_t seconds = kSecondsDefault;
  if (words.size() > 2 &&
      (!resp::read_integer(words[2], seconds) || seconds < 0 || seconds > kSecondsMax)) {
    reply.error(fmt::format("ERR kvferry: seconds must be from 0 to {}", kSecondsMax));
    return;
  }
  act_on_server(words[1], reply, [seconds](PoolKeeper& keeper, const std::string& label) {
    keeper.take_out(label, base::Seconds(seconds));
  });
}

void RedisOperations::admit(const Words& words, ReplyWriter& reply) const {
  act_on_server(words[1], reply,
                [](PoolKeeper& keeper, const std::string& label) { keeper.let_in(label); });
}

void RedisOperations::show_config(const Words& /*words*/, ReplyWriter& reply) const {
  reply.verbatim("txt", config::to_yaml(setup_.model, config::YamlForm::Everything));
}

void RedisOperations::version(const Words& /*words*/, ReplyWriter& reply) const {
  reply.bulk(stats::kVersion);
}

void RedisOperations::reload(const Words& /*words*/, ReplyWriter& reply) const {
  const std::string error = setup_.reload();
  if (error.empty()) {
    reply.simple("OK");
  } else {
    reply.error("ERR kvferry: the running configuration stays: " + error);
  }
}

void RedisOperations::list_lanes(const RedisOperation& operation) const {
  const std::string pool = operation.words.size() > 1 ? operation.words[1] : std::string();
  const auto lanes = std::make_shared<LaneList>();
  // The reply is sent when the last worker releases this pointer.
  const std::shared_ptr<void> end(nullptr, [lanes, operation](void*) {
    operation.reply->answer(lanes->compose(operation.version));
  });
  for (std::size_t i = 0; i < setup_.workers.size(); ++i) {
    setup_.workers[i]->look_at_redis_pools(
        [i, pool, lanes, end](const WorkerPools<pool::RedisPool>& pools) {
          lanes->add(i, pool, pools);
        });
  }
}

}  // namespace kvferry::runtime

#include "ring/stores/key_layout.h"

#include <bit>
#include <vector>

#include "ring/model/audit.h"
#include "ring/model/codec.h"
#include "ring/model/key_name.h"
#include "ring/stores/table/dialect.h"

namespace kvferry::convergence {
namespace {

std::string pool_problem(const NodeStoreOptions& options, const backend::PoolOptions& pool) {
  if (pool.servers.empty()) {
    return "the store's pool has no servers; add one";
  }
  if ((pool.protocol == backend::Protocol::Redis) != options.is_redis) {
    return "the store's pool does not speak the ring's protocol; use a pool that does";
  }
  if (options.is_redis && pool.redis.db_base == options.version_db) {
    return "version_db is the database that holds the data; set it to another one";
  }
  if (pool.servers.size() > 1 &&
      pool.placement.distribution == placement::DistributionKind::Random) {
    return "the store's pool places keys at random; choose another distribution";
  }
  return {};
}

void encode_placement(Encoder& out, const backend::PoolOptions& pool) {
  const placement::PlacementOptions& rules = pool.placement;
  std::apply(
      [&out](const auto&... field) { (out.put(field), ...); },
      std::tie(rules.hash, rules.distribution, rules.naming, rules.hash_tag, rules.weights_given,
               rules.filter, rules.hash_seed, rules.ring_naming, rules.ring_points));
  if (placement::is_mcrouter_distribution(rules.distribution)) {
    out.put(rules.salt);
    for (const double weight : rules.ch3_weights) {
      out.put(std::bit_cast<std::uint64_t>(weight));
    }
  }
  // These two kinds of consistent hashing derive their hash points from the servers' addresses,
  // even if the servers have names.
  const bool uses_addresses = rules.distribution == placement::DistributionKind::RingMemcached ||
                              rules.naming == placement::KetamaNaming::Libmemcached;
  for (const placement::ServerOptions& server : pool.servers) {
    out.put(server.name);
    out.put(server.weight);
    if (server.name.empty() || uses_addresses) {
      out.put(server.host);
      out.put(server.port);
    }
  }
}

}  // namespace

KeyLayout::KeyLayout(const NodeStoreOptions& options, const StorePlace& place)
    : is_redis_(options.is_redis), embedded_(place.embedded), durable_(place.durable.get()) {
  if (place.pool == nullptr) {
    server_count_ = embedded_ == nullptr && durable_ == nullptr ? 0 : 1;
    problem_ = server_count_ == 0 ? "the node has no store; configure one" : "";
    return;
  }
  const backend::PoolOptions& pool = place.pool->options;
  problem_ = pool_problem(options, pool);
  if (!problem_.empty()) {
    return;
  }
  Encoder rules(rules_);
  rules.put(pool.redis.db_base);
  if (pool.servers.size() > 1) {
    const auto made = placement::Placement::make(pool.placement, pool.servers,
                                                 std::vector<bool>(pool.servers.size(), true));
    if (!made) {
      problem_ = made.error().text();
      return;
    }
    placement_ = made.value();
    encode_placement(rules, pool);
  }
  server_count_ = pool.servers.size();
}

std::size_t KeyLayout::server_of(std::string_view key) const {
  KVF_AUDIT(problem_.empty());
  if (placement_ == nullptr) {
    return 0;
  }
  // A pool hashes a memcached key as it is sent to the server, which may be in base64.
  std::uint64_t unused_random_state = 1;
  const std::size_t index = !is_redis_ && needs_base64(key)
                                ? placement_->select(base64_of(key), unused_random_state)
                                : placement_->select(plain_key_of(key), unused_random_state);
  return index < server_count_ ? index : 0;
}

std::uint64_t KeyLayout::fingerprint(std::size_t index) const noexcept {
  return hash_bytes(rules_, index);
}

}  // namespace kvferry::convergence

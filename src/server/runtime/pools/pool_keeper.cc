#include "server/runtime/pools/pool_keeper.h"

#include <algorithm>
#include <map>
#include <utility>
#include <variant>

#include "proxy/placement/placement.h"
#include "proxy/placement/server_matcher.h"
#include "proxy/topology/dns_servers.h"
#include "server/runtime/pools/layout_text.h"

namespace kvferry::runtime {
namespace {

using PlacementResult = base::Result<std::shared_ptr<const placement::Placement>>;

std::vector<placement::ServerOptions> servers_of(const topology::Layout& layout,
                                                 const backend::PoolOptions& options) {
  const std::vector<LayoutMember> members = members_of(layout);
  std::vector<placement::ServerOptions> servers;
  servers.reserve(members.size());
  for (const LayoutMember& member : members) {
    placement::ServerOptions& server = servers.emplace_back(*member.server);
    if (server.host.empty()) {
      server.name = member.shard;  // The name tells two unknown primaries apart.
    }
  }
  // With TLS, a `dns+` server gets its entry's name as its host, which is sent as SNI and verified.
  for (std::size_t i = 0; options.tls && i < layout.shards.size(); ++i) {
    if (std::string name = topology::address_name_of(layout.shards[i].origin); !name.empty()) {
      servers[i].host = std::move(name);
      servers[i].name = servers[i].label;
      servers[i].discovery = placement::Discovery::Addresses;
    }
  }
  return servers;
}

base::Result<void> open_server_tls(const std::optional<net::TlsOptions>& options,
                                   const std::string& label, const KeeperContext& context,
                                   net::TlsContextPtr& out) {
  if (!options) {
    return {};
  }
  auto opened = net::TlsContext::open(*options, label, context.tls_monitor);
  if (auto* const problem = std::get_if<net::TlsProblem>(&opened)) {
    return base::Error(base::ErrorCode::InvalidInput, "tls: " + problem->text);
  }
  out = std::get<net::TlsContextPtr>(std::move(opened));
  return {};
}

std::vector<std::uint32_t> spare_indexes(const topology::Layout& layout) {
  const std::vector<LayoutMember> members = members_of(layout);
  std::vector<std::uint32_t> indexes;
  for (std::uint32_t i = 0; i < members.size(); ++i) {
    if (members[i].role == "spare" && members[i].problem.empty()) {
      indexes.push_back(i);
    }
  }
  return indexes;
}

bool has_same_primaries(const pool::PoolSnapshot& left, const pool::PoolSnapshot& right) {
  return left.layout == right.layout || (left.layout != nullptr && right.layout != nullptr &&
                                         place_alike(*left.layout, *right.layout));
}

PlacementResult place_slots(const topology::Layout* layout) {
  std::vector<std::vector<placement::SlotRange>> slots;
  if (layout != nullptr) {
    slots.reserve(layout->shards.size());
    for (const topology::Shard& shard : layout->shards) {
      slots.push_back(shard.slots);
    }
  }
  return placement::Placement::make_cluster(slots);
}

PlacementResult place_shards(const pool::PoolSnapshot& snapshot, const std::vector<bool>& is_live) {
  const backend::PoolOptions& options = snapshot.options;
  if (options.topology.kind == backend::TopologyKind::Cluster) {
    return place_slots(snapshot.layout.get());
  }
  std::vector<placement::ServerOptions> owners = options.servers;
  owners.resize(snapshot.shard_count());
  for (std::size_t i = 0; i < snapshot.shards.size(); ++i) {
    const topology::Shard& shard = snapshot.layout->shards[i];
    owners[i] = shard.name.empty() ? shard.primary : shard_owner(shard.name, shard.weight);
    if (options.placement.distribution == placement::DistributionKind::Jump) {
      owners[i].weight = 1;  // SRV records may have weights.
    }
  }
  return placement::Placement::make(options.placement, owners, is_live, pool::absent_rule(options));
}

/// Returns advice if a server in `mode`, as INFO names it, needs another `protocol`.
std::string_view hint_for_mode(const backend::TopologyOptions& topology, std::string_view mode) {
  if (mode == "cluster" && topology.kind != backend::TopologyKind::Cluster) {
    return "backend is a Redis Cluster node; set protocol: redis_cluster";
  }
  if (mode == "sentinel") {
    return "backend is a Sentinel; set protocol: redis_sentinel, with sentinels and masters in "
           "place of servers";
  }
  return {};
}

/// Returns advice if `error` shows that the pool's settings do not suit its servers.
std::string_view hint_for_error(const backend::TopologyOptions& topology, std::string_view error) {
  if (error.starts_with('-')) {
    error.remove_prefix(1);
  }
  if (error.starts_with("MOVED") || error.starts_with("ASK") || error.starts_with("CLUSTERDOWN")) {
    return hint_for_mode(topology, "cluster");
  }
  return {};
}

/// Does what backend::assign_credentials() does, for many servers.
std::vector<placement::ServerOptions> with_credentials(
    std::vector<placement::ServerOptions> servers, const backend::PoolOptions& options) {
  placement::ServerMatcher matcher;
  for (const backend::ServerCredentials& entry : options.credentials) {
    matcher.add(entry.match);
  }
  for (placement::ServerOptions& server : servers) {
    server.credentials = matcher.find(server);
  }
  return servers;
}

}  // namespace

PoolKeeper::PoolKeeper(Context context, backend::PoolOptions options)
    : context_(std::move(context)), options_(std::move(options)) {
  for (std::function<void()>* const publish : {&context_.publish, &context_.publish_soon}) {
    *publish = [this, send = *publish] {
      is_snapshot_stale_ = true;
      send();
    };
  }
}

base::Result<std::unique_ptr<PoolKeeper>> PoolKeeper::make(const Context& context,
                                                           const backend::PoolOptions& options,
                                                           const PoolKeeper* before,
                                                           const PoolKeeper* sibling) {
  std::unique_ptr<PoolKeeper> keeper(new PoolKeeper(context, options));
  if (options.protocol == backend::Protocol::Redis) {
    // The counts are carried over, because sessions stay subscribed across a reload.
    keeper->subscriptions_ = before != nullptr && before->subscriptions_ != nullptr
                                 ? before->subscriptions_
                                 : std::make_shared<pubsub::SharedSubscriptionCounts>();
    keeper->redis_ = before != nullptr && before->redis_ != nullptr
                         ? before->redis_
                         : std::make_shared<pool::RedisShared>();
  }
  keeper->connect_rate_ =
      before != nullptr ? before->connect_rate_ : std::make_shared<backend::ConnectRate>();
  if (before != nullptr) {
    keeper->demotions_.take_over(before->demotions_);
  }
  if (auto opened = keeper->open_tls(); !opened) {
    return std::move(opened).error();
  }
  if (options.topology.kind != backend::TopologyKind::Fixed) {
    const PoolKeeper* const origin = before != nullptr ? before : sibling;
    keeper->layouts_ = std::make_unique<LayoutKeeper>(
        LayoutKeeper::Setup{
            .context = keeper->context_,
            .options = keeper->options_,
            .tls = keeper->tls_,
            .on_change = [pool = keeper.get()](bool is_urgent) { pool->follow_layout(is_urgent); }},
        origin == nullptr ? nullptr : origin->layouts_.get());
  }
  if (auto filled = keeper->fill_servers(before, sibling); !filled) {
    return std::move(filled).error();
  }
  if (auto opened = keeper->open_logs(); !opened) {
    return std::move(opened).error();
  }
  if (before != nullptr && options.diversion.is_on()) {
    keeper->take_over_outages(*before);
  }
  if (auto made = keeper->make_snapshot(); !made) {
    return std::move(made).error();
  }
  return keeper;
}

/// Reads the files again for each configuration, so that a reload picks up new certificates.
base::Result<void> PoolKeeper::open_tls() {
  for (backend::ServerCredentials& entry : options_.credentials) {
    const std::string label = "pool " + options_.name + ", server " + entry.match;
    if (auto opened = open_server_tls(entry.tls, label, context_, entry.tls_context); !opened) {
      return opened;
    }
  }
  return open_server_tls(options_.tls, "pool " + options_.name, context_, tls_);
}

base::Result<void> PoolKeeper::fill_servers(const PoolKeeper* before, const PoolKeeper* sibling) {
  std::vector<placement::ServerOptions> wanted;
  if (layouts_ == nullptr) {
    wanted = options_.servers;
  } else if (layouts_->layout() != nullptr) {
    wanted = servers_of(*layouts_->layout(), options_);
  } else if (options_.topology.kind == backend::TopologyKind::Dns && before != nullptr &&
             before->options_.protocol == options_.protocol &&
             before->snapshot()->layout == nullptr) {
    // A reload has replaced a fixed list with a name. The list serves until DNS has answered.
    wanted = before->snapshot()->options.servers;
  }
  for (placement::ServerOptions& server : with_credentials(std::move(wanted), options_)) {
    const ServerKeeper* const old = before == nullptr ? nullptr : before->find_same(server);
    const ServerKeeper* const twin = sibling == nullptr ? nullptr : sibling->find_same(server);
    auto made = ServerKeeper::make({context_, options_, tls_}, std::move(server), old);
    if (!made) {
      return std::move(made).error();
    }
    add_server(std::move(made).value());
    if (twin != nullptr) {
      servers_.back()->take_address(*twin);
    }
  }
  // Check the length of socket paths now. A topology source reports these servers only later, when
  // the configuration can no longer be refused.
  std::vector<placement::ServerOptions> listed = options_.servers;
  for (const backend::ServerGroup& group : options_.topology.groups) {
    listed.insert(listed.end(), group.servers.begin(), group.servers.end());
  }
  for (const placement::ServerOptions& server : listed) {
    if (auto path = net::Address::from_path(server.host); server.is_unix && !path) {
      return std::move(path).error();
    }
  }
  return {};
}

void PoolKeeper::follow_layout(bool is_urgent) {
  Servers before = std::exchange(servers_, {});
  auto unclaimed = std::exchange(by_identity_, {});
  by_label_.clear();
  std::vector<ServerKeeper*> added;
  bool has_same_weights = true;
  for (placement::ServerOptions& server :
       with_credentials(servers_of(*layouts_->layout(), options_), options_)) {
    if (const auto found = unclaimed.extract(identity_of(server))) {
      has_same_weights =
          has_same_weights && before[found.mapped()]->server().weight == server.weight;
      before[found.mapped()]->update(std::move(server));
      add_server(std::move(before[found.mapped()]));
    } else {
      add_server(
          ServerKeeper::make({context_, options_, tls_}, std::move(server), nullptr).value());
      added.push_back(servers_.back().get());
      if (!before.empty()) {
        added.back()->mark_as_joining();
      }
    }
  }
  // This precedes the end of the old primaries, which hold the logs of their shards.
  const base::Result<void> opened = open_logs();
  KVF_CHECK(opened.has_value());  // The logs of discovered servers always open.
  if (!before.empty()) {
    flush_gainers(added, unclaimed.empty() && has_same_weights);
  }
  before.clear();
  is_snapshot_stale_ = true;
  for (ServerKeeper* const server : added) {
    server->start();
  }
  if (is_urgent) {
    context_.publish();
  } else {
    context_.publish_soon();
  }
}

/// When DNS changes a cache's servers, those that gain keys may still hold values of these keys
/// from before, which have since been replaced elsewhere.
void PoolKeeper::flush_gainers(const std::vector<ServerKeeper*>& added, bool has_only_grown) {
  using Kind = placement::DistributionKind;
  const Kind kind = options_.placement.distribution;
  if (options_.topology.kind != backend::TopologyKind::Dns || !backend::holds_cache(options_) ||
      kind == Kind::Random || (added.empty() && has_only_grown)) {
    return;
  }
  const bool has_one_weight = std::ranges::all_of(servers_, [this](const auto& server) {
    return server->server().weight == servers_.front()->server().weight;
  });
  const bool do_others_gain =
      !has_only_grown || (kind != Kind::Rendezvous && (kind != Kind::Ketama || !has_one_weight));
  for (const auto& server : servers_) {
    if (do_others_gain || std::ranges::contains(added, server.get())) {
      server->flush_before_use();
    }
  }
}

std::string PoolKeeper::shard_name(std::size_t index) const {
  const bool has_layout = layouts_ != nullptr && layouts_->layout() != nullptr;
  return has_layout ? layouts_->layout()->shards[index].name : std::string();
}

/// A server that gets the name of another has the same keys, so it also gets that one's outage.
void PoolKeeper::take_over_outages(const PoolKeeper& before) {
  settling_ = before.settling_;
  std::map<std::string_view, const ServerKeeper*> named;
  for (const auto& server : before.servers_) {
    if (!server->server().name.empty()) {
      named.emplace(server->server().name, server.get());
    }
  }
  for (const auto& server : servers_) {
    if (const auto found = named.find(server->server().name); found != named.end()) {
      server->succeed(*found->second);
    }
  }
}

/// Gives each shard's logs to its primary.
base::Result<void> PoolKeeper::open_logs() {
  const bool has_layout = layouts_ != nullptr && layouts_->layout() != nullptr;
  const std::size_t shards = has_layout ? layouts_->layout()->shards.size() : servers_.size();
  for (std::size_t i = 0; i < servers_.size(); ++i) {
    if (i >= shards) {
      servers_[i]->close_logs();
    } else if (auto opened = servers_[i]->open_logs(shard_name(i)); !opened) {
      return opened;
    }
  }
  return {};
}

std::vector<pool::SnapshotShard> PoolKeeper::make_shards() const {
  const topology::Layout& layout = *layouts_->layout();
  std::vector<pool::SnapshotShard> shards;
  shards.reserve(layout.shards.size());
  auto index = static_cast<std::uint32_t>(layout.shards.size());
  for (const topology::Shard& shard : layout.shards) {
    shards.push_back({.name = shard.name, .replicas = {}});
    for (const topology::Replica& replica : shard.replicas) {
      const ServerKeeper& server = *servers_[index];
      if (replica.problem.empty() && server.address().is_set() && !server.is_taken_out()) {
        shards.back().replicas.push_back(index);
      }
      ++index;
    }
  }
  return shards;
}

std::vector<bool> PoolKeeper::find_live_shards(std::size_t shard_count) const {
  std::vector<bool> is_live(shard_count);
  for (std::size_t i = 0; i < shard_count; ++i) {
    const ServerKeeper& primary = *servers_[i];
    if (options_.topology.kind == backend::TopologyKind::Dns && primary.is_absent()) {
      continue;  // A new SRV target takes over its keys once its own name is resolved.
    }
    is_live[i] =
        options_.on_down == backend::OnDown::Keep ||
        (!primary.is_taken_out() && !primary.has_fallen() && !primary.server().host.empty());
  }
  return is_live;
}

base::Result<void> PoolKeeper::make_snapshot() const {
  auto snapshot = std::make_shared<pool::PoolSnapshot>();
  snapshot->options = options_;
  snapshot->options.servers.clear();
  if (layouts_ != nullptr && layouts_->is_starting() &&
      (!layouts_->has_refreshed() || is_resolving())) {
    // Workers hold the requests that have no server for this long, so a reload fails none.
    snapshot->options.restart_wait = std::max(options_.restart_wait, LayoutKeeper::kStartWait);
  }
  snapshot->tls = tls_;
  snapshot->connect_rate = connect_rate_;
  snapshot->redis = redis_;
  snapshot->subscriptions = subscriptions_;
  for (const auto& server : servers_) {
    snapshot->options.servers.push_back(server->server());
    snapshot->options.servers.back().generation = demotions_.generation(server->server().label);
    // A server that is taken out gets no address, so it receives no requests but keeps its keys.
    snapshot->addresses.push_back(
        server->is_taken_out() || server->owes_flush() ? net::Address() : server->address());
    snapshot->health.push_back(server->health());
  }
  if (layouts_ != nullptr && layouts_->layout() != nullptr) {
    snapshot->layout = layouts_->layout();
    snapshot->layout_checked_at = layouts_->checked_at();
    snapshot->shards = make_shards();
    snapshot->spares = spare_indexes(*snapshot->layout);
  }
  std::vector<bool> is_live = find_live_shards(snapshot->shard_count());
  // Reuse the placement if possible, because workers take a new one to mean that keys have moved.
  if (snapshot_ != nullptr && is_live == is_live_ && has_same_primaries(*snapshot, *snapshot_)) {
    snapshot->placement = snapshot_->placement;
  } else {
    PlacementResult placement = place_shards(*snapshot, is_live);
    if (!placement) {
      return std::move(placement).error();
    }
    snapshot->placement = std::move(placement).value();
  }
  if (auto added = add_delete_logs(*snapshot); !added) {
    return added;
  }
  if (auto added = add_diversion(*snapshot, is_live); !added) {
    return added;
  }
  snapshot_ = std::move(snapshot);
  is_live_ = std::move(is_live);
  return {};
}

base::Result<void> PoolKeeper::add_delete_logs(pool::PoolSnapshot& snapshot) const {
  if (!options_.delete_log.is_on()) {
    return {};
  }
  for (std::size_t i = 0; i < snapshot.shard_count(); ++i) {
    snapshot.delete_logs.push_back(servers_[i]->delete_log());
  }
  if (layouts_ != nullptr) {
    return {};
  }
  const std::vector<bool> all_live(servers_.size(), true);
  if (options_.diversion.by_ejection || find_live_shards(servers_.size()) == all_live) {
    snapshot.home_placement = snapshot.placement;
    return {};
  }
  PlacementResult home =
      snapshot_ != nullptr ? snapshot_->home_placement : place_shards(snapshot, all_live);
  if (!home) {
    return std::move(home).error();
  }
  snapshot.home_placement = std::move(home).value();
  return {};
}

base::Result<void> PoolKeeper::add_diversion(pool::PoolSnapshot& snapshot,
                                             const std::vector<bool>& is_live) const {
  if (!options_.diversion.is_on()) {
    return {};
  }
  std::vector<pool::Settling::Server> states;
  std::vector<bool> has_keys;  // An SRV target without an address is nobody's home.
  for (std::size_t i = 0; i < is_live.size(); ++i) {
    const ServerKeeper& server = *servers_[i];
    const std::string name = shard_name(i);
    has_keys.push_back(options_.topology.kind != backend::TopologyKind::Dns || !server.is_absent());
    const bool is_absent = !is_live[i] || (!options_.diversion.by_ejection && server.is_failing());
    states.push_back({.id = name.empty() ? server.server().label : name,
                      .is_absent = has_keys[i] && is_absent,
                      .doubted_until = has_keys[i] ? server.doubted_until() : base::SteadyTime(),
                      .well_at = server.well_at()});
    snapshot.leftovers.push_back(server.leftovers());
  }
  snapshot.is_sweep_taken = std::make_shared<std::atomic<bool>>(false);
  base::Result<void> outcome;
  const auto place = [&](const std::vector<bool>& is_absent) {
    std::vector<bool> is_used = has_keys;
    for (std::size_t i = 0; i < is_used.size(); ++i) {
      is_used[i] = is_used[i] && !is_absent[i];
    }
    PlacementResult placed =
        is_used == is_live ? snapshot.placement : place_shards(snapshot, is_used);
    if (!placed) {
      outcome = std::move(placed).error();
      return snapshot.placement;
    }
    return std::move(placed).value();
  };
  snapshot.diversion = settling_.follow(options_, states, place, context_.loop.now());
  if (const std::optional<base::SteadyTime> due = settling_.due()) {
    context_.loop.timers().arm(settle_timer_, *due);
  }
  return outcome;
}

const std::shared_ptr<const pool::PoolSnapshot>& PoolKeeper::snapshot() const {
  // The workers keep the old placement while the servers of the new one are flushed.
  if (is_snapshot_stale_ && std::ranges::none_of(servers_, &ServerKeeper::delays_snapshot)) {
    is_snapshot_stale_ = false;
    if (auto made = make_snapshot(); !made) {
      context_.log.write(base::LogLevel::Error, "pool",
                         "cannot recompute the key placement; keeping the current one",
                         {{"pool", options_.name}, {"error", made.error().text()}});
    }
  }
  return snapshot_;
}

bool PoolKeeper::is_resolving() const {
  return (layouts_ != nullptr && layouts_->is_starting() && layouts_->layout() == nullptr) ||
         std::ranges::any_of(servers_, &ServerKeeper::is_resolving);
}

bool PoolKeeper::awaits_first_layout() const {
  return layouts_ != nullptr && layouts_->is_starting() && is_resolving();
}

void PoolKeeper::start() {
  connect_rate_->set(options_.connect_rate);
  if (redis_ != nullptr) {
    redis_->scripts.set_limit(options_.redis.script_cache_bytes);
  }
  for (const auto& server : servers_) {
    server->start();
  }
  if (layouts_ != nullptr) {
    layouts_->start();
  }
}

void PoolKeeper::add_server(std::unique_ptr<ServerKeeper> server) {
  by_label_.try_emplace(server->server().label, server.get());
  by_identity_.emplace(identity_of(server->server()), servers_.size());
  servers_.push_back(std::move(server));
}

ServerKeeper* PoolKeeper::find(const std::string& label) const {
  const auto found = by_label_.find(label);
  return found == by_label_.end() ? nullptr : found->second;
}

const ServerKeeper* PoolKeeper::find_same(const placement::ServerOptions& server) const {
  const auto [first, end] = by_identity_.equal_range(identity_of(server));
  return first == end ? nullptr : servers_[first->second].get();
}

base::WallTime PoolKeeper::ejected_at(const std::string& label) const {
  const ServerKeeper* const server = find(label);
  return server == nullptr ? base::WallTime() : server->ejected_at();
}

std::uint64_t PoolKeeper::ejections(const std::string& label) const {
  const ServerKeeper* const server = find(label);
  return server == nullptr ? 0 : server->ejections();
}

std::optional<Outage> PoolKeeper::outage(const std::string& label) const {
  const ServerKeeper* const server = find(label);
  return server == nullptr ? std::nullopt : server->outage();
}

bool PoolKeeper::is_watched(const std::string& label) const {
  const ServerKeeper* const server = find(label);
  return server != nullptr && server->is_watched();
}

std::shared_ptr<backend::DeleteLog> PoolKeeper::delete_log(const std::string& label) const {
  const ServerKeeper* const server = find(label);
  return server == nullptr ? nullptr : server->delete_log();
}

void PoolKeeper::on_failed(const std::string& label, const backend::Failure& failure) {
  if (ServerKeeper* const server = find(label)) {
    server->on_failed(failure);
    if (layouts_ != nullptr) {
      layouts_->on_server_failed(server->server());
    }
  }
}

void PoolKeeper::on_down(const std::string& label) {
  if (ServerKeeper* const server = find(label)) {
    server->on_down();
  }
}

void PoolKeeper::on_layout_outdated(const std::string& label, std::string_view error) {
  log_hint(label, hint_for_error(options_.topology, error));
  demotions_.on_error(*snapshot(), label, error);
  if (layouts_ != nullptr && error.empty()) {
    layouts_->confirm();
  } else if (layouts_ != nullptr) {
    layouts_->refresh();
  }
}

void PoolKeeper::on_server_mode(const std::string& label, std::string_view mode) {
  log_hint(label, hint_for_mode(options_.topology, mode));
}

/// Logs each hint once. An empty one is ignored.
void PoolKeeper::log_hint(const std::string& label, std::string_view hint) {
  if (!hint.empty() && logged_hints_.insert(hint).second) {
    context_.log.write(base::LogLevel::Warning, "pool", hint,
                       {{"pool", options_.name}, {"backend", label}});
  }
}

bool PoolKeeper::take_out(const std::string& label, base::Millis grace) {
  ServerKeeper* const server = find(label);
  if (server != nullptr) {
    server->take_out(grace);
  }
  return server != nullptr;
}

bool PoolKeeper::let_in(const std::string& label) {
  ServerKeeper* const server = find(label);
  if (server != nullptr) {
    server->let_in();
  }
  return server != nullptr;
}

}  // namespace kvferry::runtime

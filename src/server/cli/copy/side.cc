#include "server/cli/copy/side.h"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <optional>

#include "core/base/check.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/backend/redirect.h"
#include "proxy/placement/key_hash.h"
#include "proxy/topology/cluster_replies.h"
#include "server/cli/backup/transfer_text.h"

namespace kvferry::cli {
namespace {

constexpr unsigned kSideRedirectsMax = 5;
/// A ring runs one batch of each connection at a time, so a second one keeps its leader busy while
/// the followers apply the first.
constexpr std::size_t kKvferryConnections = 2;
/// A ring's version database leaves a gap of one among the databases.
constexpr unsigned kMissingDatabasesMax = 2;

bool is_ip_address(std::string_view host) {
  return host.find(':') != std::string_view::npos ||
         host.find_first_not_of("0123456789.") == std::string_view::npos;
}

std::uint32_t cluster_slot_of(std::string_view key) {
  return static_cast<std::uint32_t>(
      placement::hash_key(placement::HashKind::Crc16Slot, placement::hashed_part(key, "{}")));
}

/// A pool answers SELECT itself, so only a later command shows that its servers lack the database.
bool is_missing_database(std::string_view reply) {
  const bool is_refused = reply.starts_with("-ERR") && is_permanent_error(reply);
  return is_refused ||
         (reply.starts_with('-') && reply.find("database rejected") != std::string_view::npos);
}

}  // namespace

bool is_permanent_error(std::string_view reply) noexcept {
  constexpr auto kTemporary = std::to_array<std::string_view>(
      {"LOADING", "BUSY ", "TRYAGAIN", "CLUSTERDOWN", "MASTERDOWN", "READONLY", "NOREPLICAS",
       "UNAVAIL", "TIMEOUT", "NOQUORUM",
       "ERR Dynomite: ", "ERR Peer: ", "ERR Storage: ", "ERR unknown: "});
  if (!reply.starts_with('-')) {
    return false;
  }
  // A pool quotes the cause if a command has failed on some of its servers.
  constexpr std::string_view kCause = "first failure: ";
  const std::size_t cause =
      reply.starts_with("-PARTIAL") ? reply.find(kCause) : std::string_view::npos;
  reply.remove_prefix(cause == std::string_view::npos ? 1 : cause + kCause.size());
  return std::ranges::none_of(kTemporary,
                              [&](std::string_view code) { return reply.starts_with(code); });
}

bool is_unknown_command(std::string_view reply) noexcept {
  return reply.starts_with("-ERR unknown command");
}

void Side::connect() {
  ++generation_;
  owners_.clear();
  databases_.clear();
  database_ = 0;
  awaits_replies_ = false;
  const std::string reply = reach_any_node();
  const std::string_view info = resp::bulk_of(reply).value_or("");
  if (info.find("# Sentinel") != std::string_view::npos) {
    fail(SideFailure::Permanent,
         "it is a Sentinel's port; give the address of the primary, or a ring node's client port");
  } else if (info.find("# Keyspace") == std::string_view::npos) {
    reject("INFO, which must have a Keyspace section", reply);
  }
  const std::string pools_reply = call(0, {"INFO", "pools"});
  const std::string_view pools = resp::bulk_of(pools_reply).value_or("");
  is_kvferry_ = pools.starts_with("# Pools");
  bypasses_ring_ = resp::info_field(pools, "bypasses_ring") == "1";
  if (resp::info_field(pools, "lists_own_slots") == "1") {
    fail(SideFailure::Permanent,
         "it is a ring's cluster_listen, which lists only one node's keys; give the port of its "
         "listen, such as 8102");
  }
  // A listener that presents itself as a cluster still serves every key.
  is_cluster_node_ = !is_kvferry_ && resp::info_field(info, "cluster_enabled") == "1";
  if (is_cluster_node_) {
    Layout layout = read_layout();
    if (is_sound()) {
      known_nodes_ = nodes_ = std::move(layout.nodes);
      owners_ = std::move(layout.owners);
      connections_.clear();
      for (std::size_t node = 0; node < nodes_.size(); ++node) {
        connections_.push_back(open_connection(node));
      }
    }
  }
  traits_ = probe_traits(*this, info);
  if (is_kvferry_) {
    refuse_partial_listener(*this);
    while (is_sound() && connections_.size() < kKvferryConnections) {
      connections_.push_back(open_connection(0));
    }
    find_databases();
  } else if (const auto database = url().database) {
    select(*database);
  }
}

/// Leaves one node connected, and returns its reply to INFO.
std::string Side::reach_any_node() {
  failure_ = SideFailure::None;
  error_.clear();
  std::vector<Address> candidates = known_nodes_;
  candidates.insert(candidates.begin(), Address{options_.url});
  std::string reply;
  for (std::size_t i = 0; i < candidates.size() && reply.empty(); ++i) {
    nodes_.assign(1, candidates[i]);
    connections_.clear();
    connections_.push_back(open_connection(0));
    reply = call(0, {"INFO"});
  }
  return reply;
}

Side::Layout Side::read_layout() {
  const std::string slots = call(0, {"CLUSTER", "SLOTS"});
  const std::string members = call(0, {"CLUSTER", "NODES"});
  const auto slot_tree = topology::parse_reply(slots);
  const auto member_tree = topology::parse_reply(members);
  if (!slot_tree || !slot_tree->is_array()) {
    reject("CLUSTER SLOTS", slots);
    return {};
  }
  // Only this reply names the primaries without slots, which hold keys during a migration.
  if (!member_tree || !member_tree->is_text()) {
    reject("CLUSTER NODES", members);
    return {};
  }
  const auto map = topology::parse_cluster_slots(*slot_tree, *member_tree);
  if (!map || map->slot_count != topology::kClusterSlotCount) {
    fail(SideFailure::Temporary,
         map ? "some slots of the cluster have no node" : map.error().text());
    return {};
  }
  Layout layout{.owners = std::vector<std::uint16_t>(topology::kClusterSlotCount)};
  const auto add = [&](const topology::ClusterNode& node) {
    Address address{nodes_.front().url, node.hostname};
    address.url.port = node.port;
    if (!node.endpoint.empty()) {
      address.url.host = node.endpoint == "?" ? node.ip : node.endpoint;
    }
    if (address.tls_name.empty() && !is_ip_address(url().host) && is_ip_address(address.url.host)) {
      address.tls_name = url().host;
    }
    layout.nodes.push_back(std::move(address));
  };
  for (const topology::ClusterShard& shard : map->shards) {
    for (const placement::SlotRange& range : shard.slots) {
      std::fill(layout.owners.begin() + range.first, layout.owners.begin() + range.last + 1,
                static_cast<std::uint16_t>(layout.nodes.size()));
    }
    add(shard.primary);
  }
  for (const topology::ClusterNode& spare : map->spares) {
    if (!spare.has_failed && spare.port != 0) {
      add(spare);
    }
  }
  return layout;
}

bool Side::have_slots_moved() {
  if (owners_.empty()) {
    return false;
  }
  Layout layout = read_layout();
  std::vector<std::uint16_t> own_numbers;
  for (const Address& found : layout.nodes) {
    const auto own = std::ranges::find_if(nodes_, [&](const Address& address) {
      return address.url.host == found.url.host && address.url.port == found.url.port;
    });
    if (own != nodes_.end()) {
      own_numbers.push_back(static_cast<std::uint16_t>(own - nodes_.begin()));
    }
  }
  if (own_numbers.size() != nodes_.size() || layout.nodes.size() != nodes_.size()) {
    fail(SideFailure::Temporary, "the cluster has other primaries now");
    return true;
  }
  for (std::uint16_t& owner : layout.owners) {
    owner = own_numbers[owner];
  }
  const bool have_moved = std::exchange(has_moved_slot_, false) || layout.owners != owners_;
  owners_ = std::move(layout.owners);
  return have_moved;
}

bool Side::is_spare(std::size_t node) const {
  return !owners_.empty() && std::ranges::find(owners_, node) == owners_.end();
}

void Side::find_databases() {
  const unsigned first = url().database.value_or(0);
  const unsigned last = url().database.value_or(UINT16_MAX);
  std::vector<std::uint16_t> found;
  unsigned missing = 0;
  for (unsigned number = first; number <= last && missing < kMissingDatabasesMax; ++number) {
    const auto database = static_cast<std::uint16_t>(number);
    if (!try_select(database)) {
      ++missing;
      continue;
    }
    const std::string reply = call(0, {"DBSIZE"});
    if (resp::integer_of(reply)) {
      found.push_back(database);
      missing = 0;
    } else if (database != 0 && is_missing_database(reply)) {
      ++missing;
    } else {
      reject("DBSIZE", reply);
    }
  }
  if (found.empty()) {
    fail(SideFailure::Permanent, fmt::format("it has no database {}", first));
    return;
  }
  databases_ = std::move(found);
  select(databases_.front());
}

RedisConnection Side::open_connection(std::size_t node) const {
  RedisConnectionOptions options = options_.connection;
  options.socket.tls_name = nodes_[node].tls_name;
  return {nodes_[node].url, options};
}

bool Side::try_select(std::uint16_t database) {
  if (!databases_.empty() && std::ranges::count(databases_, database) == 0) {
    return false;
  }
  for (std::size_t i = 0; i < connections_.size() && database != database_; ++i) {
    const std::string reply = call(i, {"SELECT", std::to_string(database)});
    if (i == 0 && is_missing_database(reply)) {
      return false;
    }
    if (reply != "+OK\r\n") {
      reject(fmt::format("SELECT {}", database), reply);
    }
  }
  database_ = database;
  return is_sound();
}

void Side::select(std::uint16_t database) {
  if (!try_select(database)) {
    fail(SideFailure::Permanent, fmt::format("it has no database {}", database));
  }
}

std::string Side::call(std::size_t node, std::span<const std::string_view> words) {
  if (!is_sound()) {
    return {};
  }
  KVF_CHECK(!awaits_replies_);
  resp::append_request(words, connections_[node].output());
  return connections_[node].receive();
}

void Side::start(CommandBatch& batch) {
  if (!is_sound()) {
    return;
  }
  KVF_CHECK(!awaits_replies_);
  awaits_replies_ = true;
  for (std::size_t i = 0; i < batch.size(); ++i) {
    // All commands of a key take the same connection, which keeps their order.
    const std::uint32_t slot = connections_.size() == 1 ? 0 : cluster_slot_of(batch.key(i));
    const std::size_t number = owners_.empty() ? slot % connections_.size() : owners_[slot];
    batch.answer(i).connection = number;
    connections_[number].output() += batch.command(i);
  }
  for (RedisConnection& connection : connections_) {
    connection.send_some();
  }
}

void Side::finish(CommandBatch& batch) {
  awaits_replies_ = false;
  for (std::size_t i = 0; i < batch.size() && is_sound(); ++i) {
    receive(batch.answer(i));
  }
  // The redirected commands run in their order, because later ones for a key build on earlier ones.
  for (std::size_t i = 0; i < batch.size() && !owners_.empty(); ++i) {
    follow_redirects(batch, i);
  }
}

void Side::receive(CommandBatch::Answer& answer) {
  answer.reply = connections_[answer.connection].receive_at_most(kRedisReplyBytesMax).value_or("");
}

void Side::follow_redirects(CommandBatch& batch, std::size_t index) {
  CommandBatch::Answer& answer = batch.answer(index);
  for (unsigned hops = 0; is_sound() && answer.reply.starts_with('-'); ++hops) {
    const backend::Redirect redirect = backend::parse_redirect(answer.reply);
    if (!redirect.names_node()) {
      return;
    }
    const std::string_view host = redirect.host.empty()
                                      ? std::string_view(nodes_[answer.connection].url.host)
                                      : redirect.host;
    const auto named = std::ranges::find_if(nodes_, [&](const Address& address) {
      return address.url.host == host && address.url.port == redirect.port;
    });
    if (named == nodes_.end() || hops == kSideRedirectsMax) {
      fail(SideFailure::Temporary, "the cluster is changing its primaries or their slots");
      return;
    }
    answer.connection = static_cast<std::size_t>(named - nodes_.begin());
    if (redirect.kind == backend::Redirect::Kind::Moved) {
      has_moved_slot_ = true;
      owners_.at(redirect.slot) = static_cast<std::uint16_t>(answer.connection);
    } else if (const std::string reply = call(answer.connection, {"ASKING"}); reply != "+OK\r\n") {
      reject("ASKING", reply);
    }
    connections_[answer.connection].output() += batch.command(index);
    receive(answer);
  }
}

void Side::reject(std::string_view subject, std::string_view reply) {
  const auto lost = std::ranges::find_if_not(connections_, &RedisConnection::is_sound);
  if (reply.empty() && lost != connections_.end()) {
    const auto number = static_cast<std::size_t>(lost - connections_.begin());
    const std::string name = node_name(is_kvferry_ ? 0 : number);
    fail(SideFailure::Temporary,
         (name == host_and_port(url()) ? "" : "its node " + name + ": ") + lost->error());
  } else if (reply.empty()) {
    fail(SideFailure::Permanent,
         fmt::format("its reply for {} is above 2 GiB, which this command cannot read", subject));
  } else {
    const bool is_temporary = reply.starts_with('-') && !is_permanent_error(reply);
    fail(is_temporary ? SideFailure::Temporary : SideFailure::Permanent,
         connections_.front().rejection(subject, reply));
  }
}

void Side::reject_key(std::string_view key, std::string_view reply) {
  reject(key_text(database_, key), reply);
}

void Side::fail(SideFailure failure, std::string cause) {
  if (is_sound()) {
    failure_ = failure;
    error_ = std::move(cause);
  }
}

}  // namespace kvferry::cli

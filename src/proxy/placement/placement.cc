#include "proxy/placement/placement.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "core/base/check.h"
#include "proxy/placement/key_hash.h"
#include "proxy/placement/mcrouter_hash.h"
#include "proxy/placement/ring_points.h"
#include "proxy/placement/server_label.h"

namespace kvferry::placement {
namespace {

// Up to this many slots, modula finds the owner in a table. With more, it searches.
constexpr std::uint64_t kSlotTableMax = 4096;
constexpr std::size_t kHashTagBytes = 2;
constexpr std::size_t kFilterBytesMax = 5;

base::Error invalid(std::string text) {
  return {base::ErrorCode::InvalidInput, std::move(text)};
}

/// Whether servers keep the order of the file. With modula, that is so for the hashes that only
/// predixy has.
bool keeps_file_order(const PlacementOptions& options) {
  if (options.distribution == DistributionKind::Modula) {
    return options.hash == HashKind::Crc16Slot || options.hash == HashKind::Atol;
  }
  // Libmemcached and memcached's proxy do not sort. Of equal points, the first server in the file
  // wins.
  return options.distribution == DistributionKind::Jump ||
         is_mcrouter_distribution(options.distribution) ||
         options.distribution == DistributionKind::RingMemcached ||
         (options.distribution == DistributionKind::Ketama &&
          options.naming == KetamaNaming::Libmemcached);
}

base::Result<void> check_filter(const PlacementOptions& options) {
  const std::size_t size = options.hash_tag.size();
  if (size == 0) {
    return {};
  }
  if (options.filter == KeyFilter::HashTag && size != kHashTagBytes) {
    return invalid("hash_tag must be exactly two bytes, found " + std::to_string(size));
  }
  if (size < kHashTagBytes || size > kFilterBytesMax) {
    return invalid("hash filter conf must be between 2 and 5 characters");
  }
  return {};
}

base::Result<void> check_options(const PlacementOptions& options,
                                 const std::vector<ServerOptions>& servers) {
  if (auto filter = check_filter(options); !filter) {
    return filter;
  }
  if (!options.ch3_weights.empty() && options.ch3_weights.size() != servers.size()) {
    return invalid("ch3 needs one weight for each server");
  }
  for (const ServerOptions& server : servers) {
    if (server.weight == 0) {
      return invalid("server '" + label_of(server) + "' has weight 0; weights must be at least 1");
    }
    if (options.distribution == DistributionKind::Jump && server.weight != 1) {
      return invalid("distribution jump does not support weights, but server '" + label_of(server) +
                     "' has weight " + std::to_string(server.weight) +
                     "; use distribution rendezvous for weights");
    }
  }
  if (options.distribution == DistributionKind::RingMemcached) {
    if (options.ring_points == 0) {
      return invalid("ring_hash: option argument must be a positive integer");
    }
    if (std::uint64_t{options.ring_points} * servers.size() > kRingPointsMax) {
      return invalid("a ring has at most " + std::to_string(kRingPointsMax) + " points; " +
                     std::to_string(options.ring_points) + " for each of " +
                     std::to_string(servers.size()) + " servers exceed that");
    }
  }
  return {};
}

std::string ring_label(const PlacementOptions& options, const ServerOptions& server,
                       const std::string& point_label) {
  if (options.distribution == DistributionKind::RingMemcached) {
    return memcached_ring_label_of(server, options.ring_naming);
  }
  return options.naming == KetamaNaming::Libmemcached ? libmemcached_label_of(server) : point_label;
}

void assign_slots(const SlotRange& range, std::uint16_t shard, std::vector<std::uint16_t>& owners) {
  KVF_CHECK(range.first <= range.last && range.last < owners.size());
  std::fill_n(owners.begin() + range.first, range.last - range.first + 1, shard);
}

std::string rank_text(std::uint64_t rank, std::uint64_t count) {
  return std::to_string(rank) + " of " + std::to_string(count);
}

}  // namespace

Placement::Placement(PlacementOptions options, std::size_t server_count)
    : options_(std::move(options)), server_count_(server_count) {}

base::Result<std::shared_ptr<const Placement>> Placement::make(
    const PlacementOptions& options, const std::vector<ServerOptions>& servers,
    const std::vector<bool>& is_live, Absent absent) {
  KVF_CHECK(is_live.size() == servers.size());
  if (auto checked = check_options(options, servers); !checked) {
    return std::move(checked).error();
  }

  // These distributions give servers no positions, so a server has no successor.
  const bool has_places = options.distribution != DistributionKind::Random &&
                          options.distribution != DistributionKind::Rendezvous;
  const bool is_succeeded = absent == Absent::Succeeded && has_places &&
                            std::ranges::find(is_live, true) != is_live.end() &&
                            std::ranges::find(is_live, false) != is_live.end();
  std::vector<LiveServer> live;
  for (std::size_t at = 0; at < servers.size(); ++at) {
    if (is_live[at] || is_succeeded || absent == Absent::Vacant) {
      const ServerOptions& server = servers[at];
      live.push_back(
          {.options = &server,
           .name = server.point_label.empty() ? point_label_of(server) : server.point_label,
           .index = is_live[at] || is_succeeded ? static_cast<std::uint32_t>(at) : kNoServer,
           .ch3_weight = options.ch3_weights.empty() ? 1 : options.ch3_weights[at]});
    }
  }
  if (!keeps_file_order(options)) {
    std::ranges::sort(live, {}, [](const LiveServer& server) {
      return std::tuple(server.name.size(), std::string_view(server.name), server.index);
    });
  }

  std::shared_ptr<Placement> placement(new Placement(options, servers.size()));
  placement->build(live);
  if (is_succeeded) {
    placement->succeed(is_live);
  }
  return std::shared_ptr<const Placement>(std::move(placement));
}

std::shared_ptr<const Placement> Placement::make_cluster(
    std::span<const std::vector<SlotRange>> slots) {
  KVF_CHECK(slots.size() < kUnassigned);
  std::shared_ptr<Placement> placement(
      new Placement({.hash = HashKind::Crc16Slot, .hash_tag = "{}"}, slots.size()));
  placement->rule_ = Rule::Cluster;
  placement->cluster_slots_.assign(kSlotCount, kUnassigned);
  for (std::size_t shard = 0; shard < slots.size(); ++shard) {
    for (const SlotRange& range : slots[shard]) {
      assign_slots(range, static_cast<std::uint16_t>(shard), placement->cluster_slots_);
    }
  }
  return placement;
}

/// Gives each position of a server that is not live to the next live server.
void Placement::succeed(const std::vector<bool>& is_live) {
  const auto hand_on = [&is_live](auto& places, auto owner_of) {
    // Go around twice, because the last positions wrap around to the first live server.
    std::uint32_t heir = kNoServer;
    for (std::size_t i = 2 * places.size(); i-- > 0;) {
      std::uint32_t& owner = owner_of(places[i % places.size()]);
      if (is_live[owner]) {
        heir = owner;
      } else if (heir != kNoServer) {
        owner = heir;
      }
    }
  };
  if (!ring_.empty()) {
    std::vector<HashRing::Point> points(ring_.points().begin(), ring_.points().end());
    hand_on(points, [](HashRing::Point& point) -> std::uint32_t& { return point.owner; });
    ring_ = HashRing(std::move(points));
  }
  const auto itself = [](std::uint32_t& owner) -> std::uint32_t& { return owner; };
  hand_on(order_, itself);
  if (!slots_.empty()) {
    hand_on(slots_, itself);
  }
}

void Placement::build(const std::vector<LiveServer>& live) {
  for (const LiveServer& server : live) {
    order_.push_back(server.index);
    weights_.push_back(server.options->weight);
    if (!options_.ch3_weights.empty()) {
      ch3_weights_.push_back(server.ch3_weight);
    }
  }
  if (live.empty()) {
    rule_ = Rule::Nothing;
    return;
  }
  switch (options_.distribution) {
    case DistributionKind::Ketama:
    case DistributionKind::RingMemcached:
      build_ring(live);
      rule_ = ring_.empty() ? Rule::Nothing : Rule::Ring;
      break;
    case DistributionKind::Modula:
      build_slots(live);
      rule_ = Rule::Modula;
      break;
    case DistributionKind::Random:
      rule_ = Rule::Random;
      break;
    case DistributionKind::Jump:
      rule_ = options_.module_distribution == nullptr ? Rule::Jump : Rule::Module;
      break;
    case DistributionKind::Rendezvous:
      build_rendezvous(live);
      rule_ = Rule::Rendezvous;
      break;
    case DistributionKind::Ch3:
    case DistributionKind::McrouterCrc32:
      rule_ = Rule::Mcrouter;
      break;
  }
  if (live.size() == 1) {
    rule_ = Rule::OnlyOne;
  }
}

void Placement::build_ring(const std::vector<LiveServer>& live) {
  std::vector<RingServer> servers;
  servers.reserve(live.size());
  for (const LiveServer& server : live) {
    servers.push_back({.label = ring_label(options_, *server.options, server.name),
                       .weight = server.options->weight,
                       .index = server.index});
  }
  if (options_.distribution == DistributionKind::RingMemcached) {
    ring_ = HashRing(memcached_ring_points(servers, options_.ring_naming, options_.ring_points));
  } else if (options_.naming == KetamaNaming::Libmemcached && !options_.weights_given) {
    ring_ = HashRing(unweighted_ketama_points(servers, options_.hash));
  } else {
    ring_ = HashRing(ketama_points(servers));
  }
}

void Placement::build_slots(const std::vector<LiveServer>& live) {
  for (const LiveServer& server : live) {
    slot_count_ += server.options->weight;
    slots_end_.push_back(slot_count_);
  }
  if (slot_count_ <= kSlotTableMax) {
    for (const LiveServer& server : live) {
      slots_.insert(slots_.end(), server.options->weight, server.index);
    }
  }
}

void Placement::build_rendezvous(const std::vector<LiveServer>& live) {
  std::vector<Rendezvous::Server> servers;
  servers.reserve(live.size());
  for (const LiveServer& server : live) {
    servers.push_back({.name_hash = hash_key(HashKind::Xxh3, label_of(*server.options)),
                       .weight = static_cast<double>(server.options->weight),
                       .index = server.index});
  }
  rendezvous_ = Rendezvous(std::move(servers));
}

std::string_view Placement::part_of(std::string_view key) const noexcept {
  if (options_.hash_tag.empty()) [[likely]] {
    return key;
  }
  return placement::hashed_part(key, options_.filter, options_.hash_tag);
}

std::string_view Placement::hashed_part(std::string_view key) const noexcept {
  if (!is_mcrouter_distribution(options_.distribution)) {
    return part_of(key);
  }
  return part_of(options_.hashes_routing_prefix ? before_hash_stop(key) : routing_key_of(key));
}

std::uint32_t Placement::mcrouter_position(std::string_view part) const noexcept {
  const auto count = static_cast<std::uint32_t>(order_.size());
  if (options_.distribution == DistributionKind::McrouterCrc32) {
    return crc32_bucket(part, options_.salt, count);
  }
  return ch3_weights_.empty() ? ch3_bucket(part, options_.salt, count)
                              : weighted_ch3_bucket(part, options_.salt, ch3_weights_);
}

std::uint64_t Placement::hash_of(std::string_view part) const noexcept {
  if (is_unhashed(part)) {
    return 0;
  }
  if (options_.hash != HashKind::Xxh3) {
    return hash_key(options_.hash, part);
  }
  return options_.module_hash == nullptr
             ? hash_xxh3(part, options_.hash_seed)
             : options_.module_hash(part.data(), part.size(), options_.hash_seed);
}

std::uint32_t Placement::slot_owner(std::uint64_t slot) const noexcept {
  if (!slots_.empty()) [[likely]] {
    return slots_[slot];
  }
  const auto end = std::ranges::upper_bound(slots_end_, slot);
  return order_[static_cast<std::size_t>(end - slots_end_.begin())];
}

std::uint32_t Placement::index_of(std::uint64_t hash) const noexcept {
  switch (rule_) {
    case Rule::Ring:
      return ring_.owner_of(static_cast<std::uint32_t>(hash));
    case Rule::Modula:
      return slot_owner(hash % slot_count_);
    case Rule::Jump:
      return order_[jump_bucket(hash, static_cast<std::uint32_t>(order_.size()))];
    case Rule::Module: {
      const ModuleDistribution& module = *options_.module_distribution;
      const std::uint32_t position = module.select(hash, module.context);
      return position < order_.size() ? order_[position] : kNoServer;
    }
    case Rule::Rendezvous:
      return rendezvous_.index_of(hash);
    case Rule::Cluster:
      return shard_of_slot(static_cast<std::uint32_t>(hash));
    case Rule::Mcrouter:
      return order_[hash];
    case Rule::OnlyOne:
      return order_.front();
    case Rule::Random:
    case Rule::Nothing:
      break;
  }
  return kNoServer;
}

std::uint32_t Placement::draw(std::uint64_t& random_state) const noexcept {
  // This is one step of xorshift. A state of 0 is replaced, because it would stay 0.
  std::uint64_t state = random_state == 0 ? 0x9e3779b97f4a7c15U : random_state;
  state ^= state << 13;
  state ^= state >> 7;
  state ^= state << 17;
  random_state = state;
  return order_[static_cast<std::size_t>(((state >> 32) * order_.size()) >> 32)];
}

std::uint32_t Placement::select(std::string_view key, std::uint64_t& random_state) const noexcept {
  if (rule_ == Rule::Ring) [[likely]] {
    return ring_.owner_of(static_cast<std::uint32_t>(hash_of(part_of(key))));
  }
  if (rule_ == Rule::Cluster) {
    return shard_of_slot(cluster_slot(key));
  }
  if (rule_ == Rule::OnlyOne || rule_ == Rule::Nothing) {
    return index_of(0);
  }
  if (rule_ == Rule::Mcrouter) {
    return order_[mcrouter_position(hashed_part(key))];
  }
  return rule_ == Rule::Random ? draw(random_state) : index_of(hash_of(part_of(key)));
}

void Placement::select_each(std::span<const std::string_view> words, std::size_t stride,
                            std::span<std::uint32_t> indexes,
                            std::uint64_t& random_state) const noexcept {
  const bool is_hashed = rule_ != Rule::Nothing && rule_ != Rule::OnlyOne && rule_ != Rule::Random;
  if (!is_hashed || rule_ == Rule::Mcrouter || !has_lanes(options_.hash)) {
    for (std::size_t i = 0; i < indexes.size(); ++i) {
      indexes[i] = select(words[i * stride], random_state);
    }
    return;
  }
  for (std::size_t first = 0; first < indexes.size(); first += kHashLanes) {
    const std::size_t count = std::min(kHashLanes, indexes.size() - first);
    KeyLanes parts;
    for (std::size_t lane = 0; lane < kHashLanes; ++lane) {
      // Spare lanes repeat the last key.
      parts[lane] = part_of(words[(first + std::min(lane, count - 1)) * stride]);
    }
    const auto hashes = hash_keys(options_.hash, parts);
    for (std::size_t lane = 0; lane < count; ++lane) {
      const std::uint32_t hash = is_unhashed(parts[lane]) ? 0 : hashes[lane];
      indexes[first + lane] = rule_ == Rule::Ring ? ring_.owner_of(hash) : index_of(hash);
    }
  }
}

Placement::Explained Placement::explain(std::string_view key) const {
  Explained explained;
  explained.hashed_part = hashed_part(key);
  explained.hash = rule_ == Rule::Mcrouter ? mcrouter_position(explained.hashed_part)
                                           : hash_of(explained.hashed_part);
  explained.index = index_of(explained.hash);
  if (rule_ == Rule::Ring) {
    explained.ring_point = ring_.point_at(static_cast<std::uint32_t>(explained.hash)).value;
  }
  explained.reason = reason_of(explained.hash);
  return explained;
}

std::string Placement::reason_of(std::uint64_t hash) const {
  switch (rule_) {
    case Rule::Nothing:
      return "no server is live";
    case Rule::OnlyOne:
      return server_count_ == 1 ? "the pool has one server, so keys are not hashed"
                                : "one server is live, so keys are not hashed";
    case Rule::Random:
      return "random: every request chooses one of " + std::to_string(order_.size()) + " servers";
    case Rule::Modula:
      return "modula: slot " + rank_text(hash % slot_count_, slot_count_);
    case Rule::Jump:
      return "jump: bucket " +
             rank_text(jump_bucket(hash, static_cast<std::uint32_t>(order_.size())), order_.size());
    case Rule::Module:
      return "the script's module chooses the server";
    case Rule::Rendezvous:
      return "rendezvous: highest score of " + std::to_string(order_.size()) + " servers";
    case Rule::Cluster:
      return "cluster: slot " + std::to_string(hash);
    case Rule::Mcrouter:
      return (options_.distribution == DistributionKind::Ch3 ? "ch3: bucket "
                                                             : "mcrouter_crc32: bucket ") +
             rank_text(hash, order_.size());
    case Rule::Ring:
      break;
  }
  const auto points = ring_.points();
  const bool is_wrapped = static_cast<std::uint32_t>(hash) > points.back().value;
  return (is_wrapped ? "ring: past the last of " : "ring: next of ") +
         std::to_string(points.size()) + (is_wrapped ? " points, so the first" : " points");
}

std::vector<Placement::Share> Placement::shares() const {
  std::vector<Share> shares(server_count_);
  for (const std::uint16_t shard : cluster_slots_) {
    if (shard != kUnassigned) {
      Share& share = shares[shard];
      share.actual = share.expected = static_cast<double>(++share.points) / kSlotCount;
    }
  }
  const bool ignores_weights =
      rule_ == Rule::Random || options_.distribution == DistributionKind::RingMemcached ||
      (options_.distribution == DistributionKind::Ketama && !options_.weights_given);
  const auto weight_at = [&](std::size_t at) {
    if (!ch3_weights_.empty()) {
      return ch3_weights_[at];
    }
    return ignores_weights ? 1.0 : weights_[at];
  };
  double total = 0;
  for (std::size_t at = 0; at < order_.size(); ++at) {
    total += weight_at(at);
  }
  for (std::size_t at = 0; at < order_.size(); ++at) {
    if (order_[at] == kNoServer) {
      continue;
    }
    Share& share = shares[order_[at]];
    share.expected = total == 0 ? 1 / static_cast<double>(order_.size()) : weight_at(at) / total;
    share.actual = share.expected;
    share.points = slot_count_ == 0 ? 0 : weights_[at];
  }

  for (const HashRing::Point& point : ring_.points()) {
    if (point.owner != kNoServer) {
      ++shares[point.owner].points;
    }
  }
  if (rule_ == Rule::Ring) {
    const std::vector<double> arcs = ring_.arcs(server_count_);
    for (std::size_t at = 0; at < shares.size(); ++at) {
      shares[at].actual = arcs[at];
    }
  }
  return shares;
}

}  // namespace kvferry::placement

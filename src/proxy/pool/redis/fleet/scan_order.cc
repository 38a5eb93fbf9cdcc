#include "proxy/pool/redis/fleet/scan_order.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

#include "proxy/pool/redis/fleet/spares.h"
#include "proxy/pool/redis/scan_cursor.h"
#include "proxy/topology/layout.h"

namespace kvferry::pool {
namespace {

constexpr std::uint32_t kFnvBasis = 2166136261U;

std::uint32_t add_to_fnv(std::uint32_t hash, std::uint32_t value) {
  return (hash ^ value) * 16777619U;
}

std::uint32_t add_line_to_fnv(std::uint32_t hash, std::string_view text) {
  for (const char byte : text) {
    hash = add_to_fnv(hash, static_cast<unsigned char>(byte));
  }
  return add_to_fnv(hash, '\n');
}

std::uint32_t fold_fnv(std::uint32_t hash) {
  return hash ^ (hash >> 15U);
}

const std::string& scan_name(const PoolSnapshot& snapshot, std::uint32_t shard) {
  const bool is_named = !snapshot.shards.empty() && !snapshot.shards[shard].name.empty();
  return is_named ? snapshot.shards[shard].name : snapshot.options.servers[shard].label;
}

double mean_slot(const topology::Shard& shard) {
  double sum = 0;
  double count = 0;
  for (const placement::SlotRange& range : shard.slots) {
    const double size = range.last - range.first + 1;
    sum += size * (range.first + range.last) / 2;
    count += size;
  }
  return count == 0 ? 0 : sum / count;
}

/// Sorts `shards` by their mean slot, and returns a hash of their slot ranges. The migration of a
/// few slots rarely changes that order.
std::uint32_t order_by_slots(const topology::Layout& layout, std::vector<std::uint32_t>& shards) {
  std::vector<double> means(layout.shards.size());
  std::ranges::transform(layout.shards, means.begin(), mean_slot);
  std::ranges::stable_sort(shards, {}, [&](std::uint32_t shard) { return means[shard]; });
  std::uint32_t hash = kFnvBasis;
  for (const std::uint32_t shard : shards) {
    for (const placement::SlotRange& range : layout.shards[shard].slots) {
      hash = add_to_fnv(add_to_fnv(hash, range.first), range.last);
    }
    hash = add_to_fnv(hash, '\n');
  }
  return hash;
}

std::uint32_t order_by_names(const PoolSnapshot& snapshot, std::vector<std::uint32_t>& shards) {
  std::ranges::stable_sort(shards, [&](std::uint32_t left, std::uint32_t right) {
    return scan_name(snapshot, left) < scan_name(snapshot, right);
  });
  std::uint32_t hash = kFnvBasis;
  for (const std::uint32_t shard : shards) {
    hash = add_line_to_fnv(hash, scan_name(snapshot, shard));
  }
  return hash;
}

}  // namespace

ScanOrder scan_order(const PoolSnapshot& snapshot) {
  const std::vector<std::uint32_t> holders = key_holders(snapshot);
  const auto spares = std::ranges::partition_point(
      holders, [&](std::uint32_t index) { return index < snapshot.shard_count(); });
  ScanOrder order{.shards = {holders.begin(), spares}};
  const bool has_slots = snapshot.options.topology.kind == backend::TopologyKind::Cluster &&
                         snapshot.layout != nullptr;
  const std::uint32_t hash = has_slots ? order_by_slots(*snapshot.layout, order.shards)
                                       : order_by_names(snapshot, order.shards);
  order.shards.insert(order.shards.end(), spares, holders.end());
  order.fingerprint = fold_fnv(hash) % ScanCursor::kFingerprints;
  return order;
}

bool has_server_tags(const PoolSnapshot& snapshot) {
  const backend::TopologyKind kind = snapshot.options.topology.kind;
  return kind != backend::TopologyKind::Fixed && kind != backend::TopologyKind::Dns;
}

std::uint32_t server_tag(const PoolSnapshot& snapshot, std::uint32_t shard) {
  const std::uint32_t hash = add_line_to_fnv(kFnvBasis, snapshot.options.servers[shard].label);
  return fold_fnv(hash) % (1U << kServerTagBits);
}

}  // namespace kvferry::pool

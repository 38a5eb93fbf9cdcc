#include "config/pools/spread_check.h"

#include <algorithm>
#include <cmath>
#include <fmt/format.h>
#include <vector>

#include "proxy/placement/hash_range.h"
#include "proxy/placement/placement.h"

namespace kvferry::config {
namespace {

/// W11 warns if a server's share of the keys deviates from its weight by more than this fraction.
constexpr double kSpreadTolerance = 0.20;
/// W10 and W11 name at most this many servers, and only count the rest.
constexpr std::size_t kSharesShownMax = 8;

std::string shares_text(const std::vector<placement::ServerOptions>& servers,
                        const std::vector<placement::Placement::Share>& shares) {
  std::string out;
  for (std::size_t index = 0; index < shares.size() && index < kSharesShownMax; ++index) {
    out +=
        fmt::format("{}{} {:.2f} % (weight asks for {:.2f} %)", out.empty() ? "" : ", ",
                    servers[index].label, shares[index].actual * 100, shares[index].expected * 100);
  }
  if (shares.size() > kSharesShownMax) {
    out += fmt::format(" and {} more", shares.size() - kSharesShownMax);
  }
  return out;
}

/// Returns a text that is equal for two pools only if their ketama rings are.
std::string ring_identity(const backend::PoolOptions& pool) {
  const placement::PlacementOptions& options = pool.placement;
  // Only libmemcached's rings use the hash of the keys for their points.
  const bool uses_hash = options.naming == placement::KetamaNaming::Libmemcached;
  std::string identity =
      fmt::format("{} {} {}\n", static_cast<int>(options.naming), options.weights_given,
                  uses_hash ? static_cast<int>(options.hash) : 0);
  for (const placement::ServerOptions& server : pool.servers) {
    identity.append(server.host).append(" ").append(std::to_string(server.port)).append(" ");
    identity.append(std::to_string(server.weight)).append(" ").append(server.name).append("\n");
  }
  return identity;
}

}  // namespace

void SpreadCheck::check(const backend::PoolOptions& pool, const Node& where, Reader& reader) {
  const backend::TopologyOptions& topology = pool.topology;
  // One DNS name stands for several servers.
  const std::size_t shards = pool.servers.size() + topology.masters.size() +
                             topology.groups.size() +
                             (topology.kind == backend::TopologyKind::Dns ? 1 : 0);
  const std::string_view narrow = placement::narrow_hash_warning(pool.placement, shards);
  if (!narrow.empty()) {
    reader.note(Severity::Warning, where, "W16", "hash", std::string(narrow),
                "use a hash such as crc32a or fnv1a_64, or distribution: modula; both move keys");
    return;
  }
  if (pool.placement.distribution != placement::DistributionKind::Ketama ||
      pool.servers.size() < 2 || pool.topology.kind != backend::TopologyKind::Fixed) {
    return;
  }
  const auto [known, is_new] = findings_.try_emplace(ring_identity(pool));
  Finding& finding = known->second;
  if (is_new) {
    finding = examine_ring(pool);
  }
  if (!finding.code.empty()) {
    reader.note(finding.severity, where, finding.code, "servers", finding.message, finding.hint);
  }
}

/// Builds the ring that requests will use, so the shares are the real ones.
SpreadCheck::Finding SpreadCheck::examine_ring(const backend::PoolOptions& pool) {
  ++rings_built_;
  const auto ring = placement::Placement::make(pool.placement, pool.servers,
                                               std::vector<bool>(pool.servers.size(), true));
  if (!ring) {
    return {.severity = Severity::Error, .code = "E-range", .message = ring.error().text()};
  }
  const std::vector<placement::Placement::Share> shares = (*ring)->shares();
  if (std::ranges::any_of(shares, [](const auto& share) { return share.points == 0; })) {
    return {.code = "W10",
            .message = "weights are so uneven that a server gets no keys: " +
                       shares_text(pool.servers, shares),
            .hint = "make the weights more alike, or use distribution: rendezvous"};
  }
  const auto is_uneven = [](const placement::Placement::Share& share) {
    return std::abs(share.actual - share.expected) > kSpreadTolerance * share.expected;
  };
  if (std::ranges::any_of(shares, is_uneven)) {
    return {.code = "W11",
            .message = "the ketama ring spreads keys more than 20 % off the weights: " +
                       shares_text(pool.servers, shares),
            .hint = "more servers, or distribution: rendezvous, spread better; both move keys"};
  }
  return {};
}

}  // namespace kvferry::config

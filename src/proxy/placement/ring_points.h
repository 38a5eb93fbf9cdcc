// These functions compute the points of servers on a hash ring.
//
// Source: twemproxy 0.5.0, libmemcached 1.1.4 (checked against the real library), and
// dist_ring_hash of memcached's built-in proxy.
// Threads: any, but they allocate and do not belong on the request path.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "proxy/placement/hash_ring.h"
#include "proxy/placement/placement_options.h"

namespace kvferry::placement {

inline constexpr std::uint32_t kKetamaPointsPerServer = 160;
inline constexpr std::uint32_t kUnweightedPointsPerServer = 100;

/// A live server that is to get points.
struct RingServer {
  std::string label;  // Text before "-<k>".
  std::uint32_t weight = 1;
  std::uint32_t index = 0;  // Owner of the points.
};

/// Returns the number of ketama points for a server of `weight`, among `live` servers whose weights
/// add up to `total`. It uses single precision as twemproxy does, so an exact share of 160 may
/// become 156, and a very small weight may get no point.
std::uint32_t ketama_point_count(std::uint32_t weight, std::uint64_t total,
                                 std::size_t live) noexcept;

/// Computes weighted ketama, which takes four points from the MD5 of each "<label>-<k>".
std::vector<HashRing::Point> ketama_points(std::span<const RingServer> servers);

/// Computes libmemcached's unweighted ketama: each server gets 100 points, which are the key hash
/// of "<label>-<k>".
std::vector<HashRing::Point> unweighted_ketama_points(std::span<const RingServer> servers,
                                                      HashKind hash);

/// Computes the ring of memcached's proxy. Each text gives one XXH3 point with RingNaming::Default,
/// and otherwise four MD5 points, for which `per_server` is rounded down to a multiple of four.
std::vector<HashRing::Point> memcached_ring_points(std::span<const RingServer> servers,
                                                   RingNaming naming, std::uint32_t per_server);

}  // namespace kvferry::placement

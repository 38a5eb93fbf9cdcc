// Detects a hash function whose values are too small for the distribution that uses it.
//
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <string_view>

#include "proxy/placement/placement_options.h"

namespace kvferry::placement {

/// Returns a warning if `options` send nearly all keys to one of several servers, or an empty text.
///
/// The points of a ring span 32 bits, so small hash values all fall before its first point.
constexpr std::string_view narrow_hash_warning(const PlacementOptions& options,
                                               std::size_t server_count) noexcept {
  const bool is_ring = options.distribution == DistributionKind::Ketama ||
                       options.distribution == DistributionKind::RingMemcached;
  // libmemcached's ketama without weights makes its points with the hash of the keys.
  const bool has_same_range = options.distribution == DistributionKind::Ketama &&
                              options.naming == KetamaNaming::Libmemcached &&
                              !options.weights_given;
  if (server_count < 2 || !is_ring || has_same_range) {
    return {};
  }
  switch (options.hash) {
    case HashKind::Crc32:
      return "hash crc32 has only 15 bits, so the ring sends nearly all keys to one server";
    case HashKind::Crc16Slot:
      return "hash crc16_slot has only 14 bits, so the ring sends nearly all keys to one server";
    case HashKind::Atol:
      return "hash atol is the number in the key, so the ring sends all small numbers to one "
             "server";
    default:
      return {};
  }
}

}  // namespace kvferry::placement

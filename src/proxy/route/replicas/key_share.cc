#include "proxy/route/replicas/key_share.h"

#include <algorithm>

#include "proxy/placement/hash_spooky.h"
#include "proxy/placement/mcrouter_hash.h"
#include "store/cache/key.h"

namespace kvferry::route {

bool KeyShare::covers(std::string_view key) const noexcept {
  if (!sample.keys.empty() &&
      !std::ranges::binary_search(sample.keys, placement::routing_key_of(key))) {
    return false;
  }
  if (sample.from > 0 || sample.to < 1) {
    // The hash and the rounding select the same keys as a shadow of mcrouter.
    const std::uint32_t hash = placement::hash_spooky32(placement::routing_key_of(key), 0);
    if (hash < static_cast<std::uint32_t>(sample.from * UINT32_MAX) ||
        hash > static_cast<std::uint32_t>(sample.to * UINT32_MAX)) {
      return false;
    }
  }
  return percent >= kAllKeysPercent || store::hash_of(key) % kAllKeysPercent < percent;
}

}  // namespace kvferry::route

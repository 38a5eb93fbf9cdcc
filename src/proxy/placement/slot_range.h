// SlotRange: consecutive hash slots of a Redis Cluster.
#pragma once

#include <cstdint>

namespace kvferry::placement {

struct SlotRange {
  std::uint16_t first = 0;
  std::uint16_t last = 0;  // Inclusive.

  friend bool operator==(const SlotRange&, const SlotRange&) = default;
};

}  // namespace kvferry::placement

// The state of one search for values that should move from a shard to flash.
// The flash tier keeps values in a file, as memcached's extstore does.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "core/base/instant.h"

namespace kvferry::store {

struct DemotionScan {
  base::Instant now{};
  std::optional<std::uint32_t> age_seconds{};  // Values idle for this long always move.
  std::size_t room_bytes = 0;                  // The size limit for the next key and value.
  std::size_t wanted_bytes = 0;                // The memory that is still to be freed.
  std::size_t records = 0;                     // The number of records examined.
  bool is_done = false;
  bool is_out_of_room = false;
};

}  // namespace kvferry::store

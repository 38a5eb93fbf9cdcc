// Item: all that a store keeps of a key.
//
// Lifetime: An item does not own `value`.
#pragma once

#include <cstdint>
#include <string_view>

namespace kvferry::script {

struct Item {
  std::string_view value{};
  std::uint64_t cas = 0;
  std::int64_t expiry_ms = 0;  // A Unix time, or 0 if the item never expires.
  std::uint32_t client_flags = 0;
  // These belong to memcached's meta commands.
  bool is_base64_key = false;
  bool is_stale = false;
  bool was_won = false;

  friend bool operator==(const Item&, const Item&) = default;
};

}  // namespace kvferry::script

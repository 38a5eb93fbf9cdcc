// Item: a client's value in a durable database, with its attributes.
//
// Lifetime: An item does not own `value`. In an item that a Transaction returns, the view is valid
//           until the next call of that transaction.
#pragma once

#include <cstdint>
#include <string_view>

namespace kvferry::durable {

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

}  // namespace kvferry::durable

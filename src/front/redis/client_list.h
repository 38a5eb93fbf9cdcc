// The line format of CLIENT LIST, and the filters of CLIENT LIST and CLIENT KILL.
//
// Source:    The fields and error texts are those of redis-server 7.0.
// Threads:   Any thread may call these functions.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "front/redis/client_registry.h"

namespace kvferry::front {

/// Selects the clients that meet all of its conditions. An empty or zero field is no condition.
struct ClientFilter {
  /// The argument of TYPE. No client of kvferry is a master or a replica.
  enum class Type : std::uint8_t { Any, Normal, PubSub, Replication };

  std::uint64_t id = 0;
  std::string_view address{};
  std::string_view local_address{};
  std::string_view user{};
  Type type = Type::Any;
  bool skips_caller = true;  // SKIPME. The caller applies it; matches() does not.

  bool matches(const ClientCard& card) const;
};

/// Parses pairs such as "TYPE pubsub" into `filter`, which then views `words`. Returns the error
/// for the client, if there is one.
std::optional<std::string> parse_client_filter(std::span<const std::string_view> words,
                                               ClientFilter& filter);

/// Returns the line that CLIENT LIST shows for `card`, without a newline.
std::string client_line(const ClientCard& card, std::int64_t now_ms);

}  // namespace kvferry::front

// The line format of CLIENT LIST, and the filters of CLIENT LIST and CLIENT KILL.
//
// Source:    The fields and error texts are those of redis-server 7.0. Later filters follow
//            Redis 8.8 and Valkey 9.1.
// Threads:   Any thread may call these functions.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "proxy/front/redis/client_registry.h"

namespace kvferry::front {

/// Selects the clients that meet all of its conditions.
struct ClientFilter {
  /// The argument of TYPE. No client of kvferry is a master or a replica.
  enum class Type : std::uint8_t { Any, Normal, PubSub, Replication };

  std::optional<std::int64_t> id{};
  std::optional<std::int64_t> database{};
  std::optional<std::int64_t>
      age_seconds_min{};  // MAXAGE selects the clients that have reached it.
  std::optional<std::int64_t> idle_seconds_min{};
  std::optional<std::string_view> address{};
  std::optional<std::string_view> local_address{};
  std::optional<std::string_view> user{};
  std::optional<std::string_view> name{};
  std::optional<std::string_view> lib_name{};
  std::optional<std::string_view> lib_version{};
  Type type = Type::Any;
  bool skips_caller = true;  // SKIPME. The caller applies it; matches() does not.

  /// Here and in client_line(), `now_ms` is a time of the steady clock, as steady_ms() returns it.
  bool matches(const ClientInfo& client_info, std::int64_t now_ms) const;
};

/// Parses pairs such as "TYPE pubsub" into `filter`, which then views `words`. Returns the error
/// for the client, if there is one.
std::optional<std::string> parse_client_filter(std::span<const std::string_view> words,
                                               ClientFilter& filter);

/// Returns the line that CLIENT LIST shows for `client_info`, without a newline.
std::string client_line(const ClientInfo& client_info, std::int64_t now_ms,
                        std::size_t session_bytes);

}  // namespace kvferry::front

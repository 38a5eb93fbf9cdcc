// These settings of CONFIG GET describe the data store. Behind a pool, only the backends know their
// values.
#pragma once

#include <algorithm>
#include <array>
#include <string_view>

namespace kvferry::front {

inline constexpr std::array<std::string_view, 5> kServerSettings = {
    "appendonly", "maxmemory", "maxmemory-policy", "notify-keyspace-events", "save"};

/// `name` must be in lower case.
inline bool is_server_setting(std::string_view name) {
  return std::ranges::find(kServerSettings, name) != kServerSettings.end();
}

}  // namespace kvferry::front

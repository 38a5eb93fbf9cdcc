// TrackingMode: the options of CLIENT TRACKING.
//
// Source:   redis.io, CLIENT TRACKING; the error texts are those of redis-server 7.0.
// Threads:  values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace kvferry::front {

inline constexpr std::size_t kTrackingPrefixesMax = 1024;
inline constexpr std::size_t kTrackingPrefixBytesMax = 1024;

struct TrackingMode {
  std::vector<std::string> prefixes;  // They are sorted, and none begins with another.
  std::uint64_t redirect = 0;         // The id of the client that gets the messages, or 0.
  bool is_on = false;
  bool is_broadcast = false;
  bool is_opt_in = false;
  bool is_opt_out = false;
  bool is_no_loop = false;

  /// Returns the prefix with which `key` begins, or null.
  /// The result points into `prefixes`.
  const std::string* prefix_of(std::string_view key) const;
  bool has_prefix_of(std::string_view key) const { return prefix_of(key) != nullptr; }
};

/// Applies `words`, the arguments behind CLIENT TRACKING, to `mode`. If they are invalid, it
/// returns the error text and leaves `mode` unchanged.
std::string change_tracking_mode(std::span<const std::string_view> words,
                                 const std::function<bool(std::uint64_t id)>& client_exists,
                                 TrackingMode& mode);

}  // namespace kvferry::front

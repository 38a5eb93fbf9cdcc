// The log streams of memcached and how clients name them.
//
// Source:  The names follow the arguments of memcached's `watch` command.
// Threads: These are pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kvferry::watch {

enum class Stream : std::uint8_t {
  RawCmds,
  Evictions,
  Fetchers,
  Mutations,
  SysEvents,
  ConnEvents,
  ProxyReqs,
  ProxyEvents,
  ProxyUser,
  Deletions,
  RedisCommands,  // Of MONITOR; `watch` has no name for it.
};

/// A set of streams: bit `Stream`.
using StreamMask = std::uint32_t;

constexpr StreamMask mask_of(Stream stream) noexcept {
  return StreamMask{1} << static_cast<unsigned>(stream);
}

/// Parses the arguments of `watch`, each of which may be a prefix of a name. No argument means
/// fetchers. Returns nothing if a word matches no stream.
std::optional<StreamMask> find_streams(std::string_view words) noexcept;

/// Appends `bytes` percent-encoded, except for letters, digits and -._~, as log lines show keys.
void append_uri(std::string& out, std::string_view bytes);

}  // namespace kvferry::watch

// The settings of a ring node that runs its own Valkey or Redis server.
//
// Threads: plain data.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace kvferry::ring {

/// The name of the server's socket in its directory.
inline constexpr std::string_view kManagedSocketName = "server.sock";

struct ManagedOptions {
  std::string directory{};
  std::string program{};              // If this is empty, the node searches the PATH.
  std::vector<std::string> config{};  // Further lines of the server's configuration.

  bool is_on() const noexcept { return !directory.empty(); }
  bool operator==(const ManagedOptions&) const = default;
};

}  // namespace kvferry::ring

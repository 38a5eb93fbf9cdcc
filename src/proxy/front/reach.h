// Reach: the pools of the process that one client has logged in to.
//
// A command such as MONITOR covers the whole process, whose listeners may ask for different logins.
// A client reaches a pool if one of that pool's listeners would accept what the client has shown to
// its own. Such a command leaves out the other pools, or is refused. An entry of `routes` and the
// Lua scripts count as pools here.
//
// Threads: These are plain values.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/acl/password.h"
#include "core/acl/user.h"

namespace kvferry::front {

/// All pools of the cache have this name, because they have the same items.
inline constexpr std::string_view kCacheName = "store";
inline constexpr std::string_view kLuaName = "lua";

inline constexpr std::string_view kOutOfReachLine =
    "CLIENT_ERROR kvferry: this command also concerns a pool that needs a login; use the admin "
    "server\r\n";

/// What a listener asks of its clients.
struct Entrance {
  std::optional<acl::PasswordHash> password{};           // Without it, the default user decides.
  std::optional<acl::PasswordHash> previous_password{};  // It is accepted too.
  std::optional<std::string> client_ca{};                // Clients need a certificate from it.
  std::string passthrough_pool{};  // The servers of this pool check the logins.
  bool ignores_users = false;      // It admits memcached clients whatever the users.

  friend bool operator==(const Entrance&, const Entrance&) = default;
};

struct GuardedPool {
  std::string name{};
  std::vector<Entrance> entrances{};
  /// A pool without entrances is reached by a client that reaches all of these, which lead to it.
  std::vector<std::string> fronts{};

  friend bool operator==(const GuardedPool&, const GuardedPool&) = default;
};
/// They are sorted by name.
using GuardedPools = std::vector<GuardedPool>;

class Reach {
 public:
  /// Reaches everything.
  Reach() = default;
  /// Describes a client that has passed `own` as `user`. That is null for a client to which the
  /// users do not apply.
  Reach(const GuardedPools& pools, const Entrance& own, const acl::User* user,
        const acl::User& default_user);

  bool is_total() const noexcept { return closed_.empty(); }
  /// A pool that no longer exists is reached only by a client that reaches everything.
  bool has(std::string_view pool) const noexcept;
  /// Whether `pool` exists and is not reached.
  bool lacks(std::string_view pool) const noexcept;
  /// Returns the reached pools. It is empty after the default constructor.
  const std::vector<std::string>& pools() const noexcept { return open_; }

 private:
  // Both are sorted.
  std::vector<std::string> open_;
  std::vector<std::string> closed_;
};

}  // namespace kvferry::front

// The rules by which no listener leads around the login of a pool or of the users.
//
// Threads: one thread. is_open_to_lua() may read the files of the users.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "config/model.h"
#include "core/acl/user_list.h"

namespace kvferry::config {

struct LoadState;

using PoolList = std::vector<const PoolConfig*>;

/// Finds the pools to which requests may go. The model must outlive it.
class PoolGraph {
 public:
  /// `ring_store` names the store of the model's ring node, and may be empty.
  PoolGraph(const Model& model, std::string ring_store);

  /// Returns the pool `name`, its gutter, and its store if it is a ring.
  PoolList behind(std::string_view name) const;
  PoolList behind(const RouteConfig& routes) const;

 private:
  void add(std::string_view name, PoolList& pools) const;

  std::map<std::string_view, const PoolConfig*> by_name_;
  std::string ring_store_;
};

/// Whether a listener with `tls` admits only clients with a certificate.
bool needs_certificate(const net::TlsOptions& tls) noexcept;
/// Whether a Lua script may send its clients' requests to `pool`.
bool is_open_to_lua(const Model& model, const PoolConfig& pool);

/// Reports the listeners that would bypass a login. `users` is null if they are not known.
void check_logins(const Model& model, const acl::UserList* users, LoadState& state);

}  // namespace kvferry::config

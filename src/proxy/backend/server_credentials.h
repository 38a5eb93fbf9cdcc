// Selects the login and the TLS context for one server of a pool, which an entry of
// PoolOptions::credentials may override.
//
// Threads: pure functions. Matching is slow, so the control thread does it once for each server.
#pragma once

#include "core/net/tls_context.h"
#include "proxy/backend/greeting.h"
#include "proxy/backend/options.h"
#include "proxy/placement/server_options.h"

namespace kvferry::backend {

/// Sets `server.credentials` to the first entry that matches. The functions below rely on it.
void assign_credentials(const PoolOptions& options, placement::ServerOptions& server);

/// Returns the pool's Redis options with the user and password for `server`. A client's own login
/// is never replaced, because that would give the client the rights of kvferry.
RedisOptions login_of(const PoolOptions& options, const placement::ServerOptions& server);

/// Returns the greeting that only logs in to `server`, in the pool's protocol.
Greeting greeting_of(const PoolOptions& options, const placement::ServerOptions& server);

/// Returns the server's own context, or else `pool_tls`, which may be null.
net::TlsContextPtr tls_of(const PoolOptions& options, const placement::ServerOptions& server,
                          const net::TlsContextPtr& pool_tls);

}  // namespace kvferry::backend

#include "proxy/backend/server_credentials.h"

#include "proxy/placement/server_match.h"

namespace kvferry::backend {

using placement::ServerOptions;

void assign_credentials(const PoolOptions& options, ServerOptions& server) {
  server.credentials.reset();
  for (std::uint32_t i = 0; i < options.credentials.size() && !server.credentials; ++i) {
    if (placement::matches_server(options.credentials[i].match, server)) {
      server.credentials = i;
    }
  }
}

RedisOptions login_of(const PoolOptions& options, const ServerOptions& server) {
  RedisOptions login = options.redis;
  login.generation = server.generation;
  if (server.credentials && !login.is_of_client) {
    const ServerCredentials& own = options.credentials.at(*server.credentials);
    login.user = own.user.empty() ? options.redis.user : own.user;
    login.password = own.password.empty() ? options.redis.password : own.password;
  }
  return login;
}

Greeting greeting_of(const PoolOptions& options, const ServerOptions& server) {
  const RedisOptions login = login_of(options, server);
  return options.protocol == Protocol::Redis ? redis_greeting(login, resp::Version::Two, 0)
                                             : memcached_greeting(login);
}

net::TlsContextPtr tls_of(const PoolOptions& options, const ServerOptions& server,
                          const net::TlsContextPtr& pool_tls) {
  if (!server.credentials) {
    return pool_tls;
  }
  const ServerCredentials& own = options.credentials.at(*server.credentials);
  return own.tls ? own.tls_context : pool_tls;
}

}  // namespace kvferry::backend

// These functions recognize error replies which show that a request must go to another server.
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/protocol/resp/reply_writer.h"
#include "proxy/backend/options.h"
#include "proxy/placement/server_options.h"
#include "proxy/pool/kept_backends.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/redis/redis_backend.h"

namespace kvferry::pool {

/// With any value but None, the server has not run the request.
enum class Displacement : std::uint8_t {
  None,
  Redirected,  // A node of a cluster has replied with MOVED, ASK or TRYAGAIN.
  Demoted,     // The server has become a replica, and the topology source will name its successor.
  Unready,     // The server cannot serve now, as with LOADING, MASTERDOWN and CLUSTERDOWN.
};

/// Classifies `error`, which begins with '-', for a pool with `options`.
Displacement displacement_of(const backend::PoolOptions& options, std::string_view error);

/// Asks the control thread to refresh the layout, if `error` from `server` is a reason to.
void report_displacement(const PoolContext& context, const backend::PoolOptions& options,
                         const placement::ServerOptions& server, std::string_view error);

/// Returns the backend that `error` from `sender` names, or null if it names no known one.
RedisBackend* redirect_target(const KeptBackends<RedisBackend>& kept,
                              const placement::ServerOptions& sender, std::string_view error);

/// Returns the reply to a blocking command that has timed out, and to an aborted transaction.
constexpr std::string_view null_array(resp::Version version) {
  return version == resp::Version::Two ? "*-1\r\n" : "_\r\n";
}

}  // namespace kvferry::pool

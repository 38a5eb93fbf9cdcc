// RequestLog records the requests of one Redis client for operators: in the MONITOR stream, the
// slow log and the latency monitor.
//
// Lifetime:  It is a temporary view. The connection makes one when there is something to record.
// Threads:   It is used on the worker that owns the connection.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "core/base/clock.h"
#include "core/call/call.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/resp/request_parser.h"
#include "proxy/front/peer.h"
#include "proxy/front/redis/client_registry.h"
#include "proxy/front/redis/slow_log.h"
#include "proxy/front/service_options.h"

namespace kvferry::front {

class RequestLog {
 public:
  using Args = std::span<const std::string_view>;

  /// `client_info`, the client's entry for CLIENT LIST, may be null. The arguments must outlive the
  /// log. `source` is that of its lines for watch::Hub.
  RequestLog(const ServiceContext& worker, const PeerAddress& peer, const ClientInfo* client_info,
             std::uint32_t database, std::string_view pool, std::string_view source = {})
      : worker_(worker),
        peer_(peer),
        client_info_(client_info),
        database_(database),
        pool_(pool),
        source_(source) {}

  // The monitor functions require that the worker has a watch hub.

  /// Sends a request to the MONITOR clients. Like Redis, it omits administrative commands.
  void monitor(const redis::Command& command, Args args) const;
  /// Sends each command of a transaction to the MONITOR clients.
  void monitor_transaction(const redis::Block& block) const;
  /// Sends the start of a streamed request, with the size of its value in place of the value.
  void monitor_streamed(const redis::Command& command, const resp::RequestRun& run) const;

  /// Records a forwarded request in the slow log and the latency monitor, in each only if `taken`
  /// reaches its threshold.
  void record_forwarded(const call::Call& call, base::Nanos taken) const;
  /// Does the same for a request that kvferry answered at once. Its duration counts as zero.
  void record_local(const redis::Command& command, Args args) const;
  /// Records a request of a memcached client in the slow log, whose threshold it has reached.
  void record_memcached(const call::Call& call, base::Nanos taken, std::uint64_t pool_id) const;

 private:
  base::Millis time_at_server(const call::Call& call) const;
  void record(const redis::Command& command, SlowRequest request, base::Nanos taken,
              const std::optional<RawSlowRequest>& raw, std::string_view backend) const;

  const ServiceContext& worker_;
  const PeerAddress& peer_;
  const ClientInfo* client_info_;
  std::uint32_t database_;
  std::string_view pool_;
  std::string_view source_;
};

}  // namespace kvferry::front

// What one listener has done on one worker; summed over workers when somebody looks.
#pragma once

#include <array>
#include <cstddef>
#include <memory>

#include "base/counter.h"
#include "base/histogram.h"
#include "base/lazy_histogram.h"
#include "front/connection_list.h"
#include "front/resp_stats.h"
#include "protocol/memcache/command.h"
#include "protocol/memcache/reply.h"

namespace kvferry::front {

inline constexpr std::size_t kReplyCodeCount =
    static_cast<std::size_t>(memcache::ReplyCode::Other) + 1;

/// One histogram a command: most listeners see few.
class CommandLatencies {
 public:
  /// Owning thread.
  void record(memcache::Command command, base::Nanos latency) noexcept {
    histograms_[static_cast<std::size_t>(command)].record(latency);
  }
  /// Any thread; null while the command was not seen.
  const base::Histogram* find(memcache::Command command) const noexcept {
    return histograms_[static_cast<std::size_t>(command)].find();
  }

 private:
  std::array<base::LazyHistogram, memcache::kCommandCount> histograms_{};
};

struct ServiceStats {
  base::Counter connections;  // Gauge.
  base::Counter connections_accepted;
  base::Counter connections_rejected;  // Over a limit of clients.
  base::Counter connections_ended;     // The client closed them, or asked for that.
  base::Counter connections_aborted;   // An error, a limit or the shutdown closed them.
  base::Counter forward_errors;        // Requests that got an error in place of a backend's reply.
  base::Counter clients_stalled;       // Closed because they did not read.
  base::Counter clients_over_limit;    // Closed because they had left too much unread.
  base::Counter bodies_stalled;        // Streamed values given up because the rest did not come.
  base::Counter bytes_received;
  base::Counter bytes_sent;
  base::Counter authentications;
  base::Counter authentications_failed;
  base::Counter logins_late;  // Closed because they did not log in within handshake_timeout.
  base::Counter denials;      // Requests that rules of users, or of the listener, do not allow.
  base::Counter idle_kicks;   // Closed because they were idle for too long.
  base::Counter yields;       // A client's requests had to wait for the next event-loop iteration.
  base::Counter parse_errors;
  base::Counter memory_refusals;  // Requests refused because the memory limit was reached.
  base::Counter inflight;         // Gauge.
  std::array<base::Counter, memcache::kCommandCount> requests;
  std::array<base::Counter, kReplyCodeCount> replies;  // By code, hidden ones included.
  CommandLatencies latencies;
  ConnectionList open_connections;
  RespStats resp;  // Of clients of Redis.
};

}  // namespace kvferry::front

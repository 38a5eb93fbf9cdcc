// The counters of one backend on one worker. The worker writes them, and a report on any thread
// sums them over all workers.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/base/counter.h"
#include "core/base/histogram.h"
#include "core/call/failure.h"
#include "proxy/backend/key_outcomes.h"
#include "proxy/backend/last_refusal.h"

namespace kvferry::backend {

/// The hits and misses of reads at one backend, from which a hit rate is computed.
struct LookupCounts {
  /// Counts a read of `keys` keys of which `found` exist.
  void add(std::uint64_t keys, std::uint64_t found) noexcept {
    hits.add(found);
    misses.add(keys - std::min(keys, found));
  }

  base::Counter hits;
  base::Counter misses;
};

using call::FailureKind;

/// The number of kinds of failure that a backend counts.
inline constexpr std::size_t kFailureKinds = static_cast<std::size_t>(FailureKind::Handshake) + 1;
static_assert(FailureKind{} == FailureKind::Unresolved);

/// Returns the name of the failure in metrics and logs.
std::string_view failure_name(FailureKind kind) noexcept;

/// A sample of the requests that are queued on a backend's connections.
struct QueueSample {
  std::uint64_t unsent_bytes = 0;
  std::uint64_t unsent_calls = 0;   // Calls whose request has not been sent completely.
  std::uint64_t awaited_bytes = 0;  // Bytes that were sent and have not been answered.

  QueueSample& operator+=(const QueueSample& other) noexcept {
    unsent_bytes += other.unsent_bytes;
    unsent_calls += other.unsent_calls;
    awaited_bytes += other.awaited_bytes;
    return *this;
  }
};

struct BackendStats {
  QueueSample queues() const noexcept {
    return {queue_bytes.get(), unsent_calls.get(), awaited_bytes.get()};
  }
  void set_queues(const QueueSample& sample) noexcept {
    queue_bytes.set(sample.unsent_bytes);
    unsent_calls.set(sample.unsent_calls);
    awaited_bytes.set(sample.awaited_bytes);
  }

  base::Counter requests;
  base::Counter bytes_sent;
  base::Counter bytes_received;
  base::Counter connects;
  base::Counter stray_replies;  // Replies to no request; each closed its connection.
  base::Counter links_up;       // Gauge.
  base::Counter inflight;       // Gauge: calls that wait for a reply.
  base::Counter queue_bytes;    // Gauge, taken about once a second: bytes that wait to be sent.
  base::Counter stalls;         // Connections replaced because a slow client blocked them.
  base::Counter repeats;        // Calls that were sent again after their connection was lost.
  base::Counter late_replies;   // Replies that arrived after their timeout and were dropped.
  base::Counter pins;           // Gauge: connections dedicated to one Redis client.
  base::Counter waiting;        // Gauge: dedicated connections in a blocking command.
  base::Counter watch_lost;     // WATCH commands invalidated by a lost connection.
  base::Counter is_spared;      // Gauge: 1 while the circuit breaker is open.

  base::Counter cross_zone_reads;  // Reads that the read policy sent to another zone.

  base::Counter unsent_calls;   // Gauge, sampled with queue_bytes.
  base::Counter awaited_bytes;  // Gauge, sampled with queue_bytes.
  base::Counter fragments;      // Requests that are a part of a client's multi-key request.
  base::Counter links_ended;    // Connections that the backend closed or reset.
  base::Counter links_failed;   // Other failed connections and attempts, except timeouts.
  KeyOutcomes outcomes;         // Of memcached backends only.
  LookupCounts redis_lookups;   // Of GET, GETEX, GETDEL, HGET, MGET and HMGET.

  std::array<base::Counter, kFailureKinds> failures;  // Calls, by cause.
  base::Histogram latency;                            // From queueing a request to its reply.
  LastRefusal last_refusal;
};

}  // namespace kvferry::backend

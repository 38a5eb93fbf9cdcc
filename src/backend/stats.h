// Counters of a backend on one worker; summed over workers when somebody looks.
#pragma once

#include <array>
#include <cstddef>
#include <string_view>

#include "base/counter.h"
#include "base/histogram.h"
#include "call/failure.h"

namespace kvferry::backend {

using call::FailureKind;

/// How many kinds of failure a backend counts.
inline constexpr std::size_t kFailureKinds = static_cast<std::size_t>(FailureKind::Handshake) + 1;
static_assert(FailureKind{} == FailureKind::Unresolved);

/// The word used in metrics and logs.
std::string_view failure_name(FailureKind kind) noexcept;

struct BackendStats {
  base::Counter requests;
  base::Counter bytes_sent;
  base::Counter bytes_received;
  base::Counter connects;
  base::Counter stray_replies;  // Bytes that answered no request; the link was closed.
  base::Counter links_up;       // Gauge.
  base::Counter inflight;       // Gauge: calls that wait for a reply.
  base::Counter queue_bytes;    // Gauge, taken about once a second: bytes that wait to be sent.
  base::Counter stalls;        // Times a slow client blocked a link and a fresh one took its place.
  base::Counter repeats;       // Calls that were sent again after their connection was lost.
  base::Counter late_replies;  // Replies to calls that had run out of time; dropped.
  base::Counter pins;          // Gauge: connections that belong to one client of Redis each.
  base::Counter waiting;       // Gauge: those of them on which the client waits for something.
  base::Counter watch_lost;    // Watched keys that came to nothing since their connection was lost.
  base::Counter is_spared;     // Gauge: 1 while the breaker holds calls back.
  std::array<base::Counter, kFailureKinds> failures;  // Calls, by cause.
  base::Histogram latency;                            // Queued to answered.
};

}  // namespace kvferry::backend

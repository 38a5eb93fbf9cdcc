// Settings: what is sampled, and how often.
//
// Threads: plain values.
#pragma once

#include <cstdint>

namespace kvferry::observe {

struct KeySettings {
  double sampling = 0;              // The fraction of requests whose keys are counted. 0: off.
  std::uint32_t hot_threshold = 0;  // Requests per second from which a key is logged. 0: never.
  bool exposes_keys = false;        // Reports and the slow log may contain key names.

  friend bool operator==(const KeySettings&, const KeySettings&) = default;
};

struct TraceSettings {
  /// Spans are recorded. Traces that peers have started are continued even if `sampling` is 0.
  bool is_on = false;
  double sampling = 0;              // The fraction of client requests that start a trace.
  bool propagates_to_peers = true;  // Requests to ring peers carry the trace context.
};

struct Settings {
  KeySettings keys{};
  TraceSettings traces{};
};

}  // namespace kvferry::observe

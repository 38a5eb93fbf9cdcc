// RingFigures: what one worker counts of the ring, for others to read.
//
// The worker copies its counts here about once a second; what it counts with belongs to it alone.
// Threads:   one worker writes, any thread reads.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/counter.h"

namespace kvferry::cluster {

enum class RingFigure : std::uint8_t {
  Reads,
  Writes,
  ReadsNotAgreed,
  WritesNotAgreed,
  DivergentReplies,
  MissedWrites,
  ShadowDisagreements,
  PeerConnects,
  PeerFailures,
  PeerRequests,
  PeerTimeouts,
  PeerMismatches,
  PeerServed,
  PeerGossip,
  // Those that hold now, not since the start.
  PeerLinks,
  PeerSessions,
};

inline constexpr std::array<std::string_view, 16> kRingFigureNames = {"reads",
                                                                      "writes",
                                                                      "reads_not_agreed",
                                                                      "writes_not_agreed",
                                                                      "divergent_replies",
                                                                      "missed_writes",
                                                                      "shadow_disagreements",
                                                                      "peer_connects",
                                                                      "peer_failures",
                                                                      "peer_requests",
                                                                      "peer_timeouts",
                                                                      "peer_mismatches",
                                                                      "peer_served",
                                                                      "peer_gossip",
                                                                      "peer_links",
                                                                      "peer_sessions"};

constexpr bool is_of_now(RingFigure figure) noexcept {
  return figure >= RingFigure::PeerLinks;
}

class RingFigures {
 public:
  void set(RingFigure figure, std::uint64_t value) noexcept {
    values_.at(static_cast<std::size_t>(figure)).set(value);
  }
  std::uint64_t get(RingFigure figure) const noexcept {
    return values_.at(static_cast<std::size_t>(figure)).get();
  }

 private:
  std::array<base::Counter, kRingFigureNames.size()> values_;
};

}  // namespace kvferry::cluster

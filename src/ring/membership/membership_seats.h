// Seats are the entries of Membership's table, and are internal to it.
//
// A seat is one token of one rack of one datacenter. The node that claims the token holds the seat,
// and another node may take it over. Gossip identifies nodes in the same way: a node with several
// tokens sends several records with the same host.
//
// Threads: plain values.
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <tuple>

#include "protocol/dnode/gossip.h"
#include "ring/membership/phi.h"

namespace kvferry::ring {

struct SeatView {
  std::string_view datacenter;
  std::string_view rack;
  std::uint32_t token = 0;

  friend auto operator<=>(const SeatView&, const SeatView&) = default;
};

struct SeatName {
  std::string datacenter;
  std::string rack;
  std::uint32_t token = 0;

  SeatView view() const noexcept { return {datacenter, rack, token}; }
};

/// Lets a SeatMap be searched with a SeatView.
struct SeatLess {
  using is_transparent = void;
  bool operator()(const SeatName& left, const SeatName& right) const noexcept {
    return left.view() < right.view();
  }
  bool operator()(const SeatName& left, const SeatView& right) const noexcept {
    return left.view() < right;
  }
  bool operator()(const SeatView& left, const SeatName& right) const noexcept {
    return left < right.view();
  }
};

struct Seat {
  std::string host;
  std::uint16_t port = 0;
  dnode::NodeState state = dnode::NodeState::Unknown;
  bool is_alive = false;
  bool is_own = false;
  std::chrono::sys_seconds as_of{};  // The record's timestamp, by its node's clock.
  PhiDetector pulse;
};

using SeatMap = std::map<SeatName, Seat, SeatLess>;

/// Of two records for one seat, the one with the higher rank wins. The order is total, so the
/// result does not depend on the order or the repetition of records.
///
/// DOWN ranks lowest among equal timestamps. A C node that loses contact with a peer repeats the
/// peer's last timestamp with the state DOWN, although other nodes may still reach that peer.
inline auto rank_of(std::chrono::sys_seconds as_of, dnode::NodeState state,
                    std::string_view host) noexcept {
  return std::tuple(as_of, state != dnode::NodeState::Down, state, host);
}
inline auto rank_of(const Seat& seat) noexcept {
  return rank_of(seat.as_of, seat.state, seat.host);
}
inline auto rank_of(const dnode::GossipRecord& record) noexcept {
  return rank_of(record.as_of, record.state, record.host);
}

}  // namespace kvferry::ring

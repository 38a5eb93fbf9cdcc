// Seats: what a node knows of each token of each rack. Internal to Membership.
//
// A seat is one token of one rack of one datacenter; the node that claims it sits there, and
// another one may take it over. That is how nodes are known to each other on the wire, too: a node
// with several tokens is several records with one host. Threads:   values.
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

/// Finds names by views of them.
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
  std::chrono::sys_seconds as_of{};  // When its node said so, by that node's clock.
  PhiDetector pulse;
};

using SeatMap = std::map<SeatName, Seat, SeatLess>;

/// Of two records of one seat the greater one holds. A total order over all that they say, so that
/// it does not matter in which order, or how often, records come.
///
/// DOWN is the least of equally old ones: nodes of the C implementation repeat the last time of a
/// node that they do not hear any more, with that state, and others may hear it well.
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

// The part of Membership that merges gossip records, seed lists and direct contacts.
#include <algorithm>

#include "core/base/check.h"
#include "ring/gossip/membership.h"

namespace kvferry::ring {
namespace {

/// The first estimate of the intervals between two heartbeats, which are relayed by other nodes.
constexpr int kFirstPulseRounds = 2;
/// An earlier timestamp is no real time. It marks a node that is known only from a seed list.
constexpr std::chrono::sys_seconds kHeardMin = dnode::kNeverHeardOf + std::chrono::hours(24 * 365);
/// All further answers of a provider get the same timestamp.
constexpr std::uint32_t kSeedAnswersMax = 1'000'000;

}  // namespace

void Membership::merge(std::span<const dnode::GossipRecord> records, const Moment& now) {
  counts_.records += records.size();
  auto last = seats_.end();
  for (const dnode::GossipRecord& record : records) {
    if (record.as_of > now.wall + kAheadMax) {
      ++counts_.refused_late;
      continue;
    }
    has_heard_ = true;
    const auto seat = find_seat({record.dc, record.rack, record.token}, last);
    const bool is_former_token =
        record.host == self_.host && (seat == seats_.end() || !seat->second.is_own);
    if (is_former_token) {
      // This node has given the token up, so its current records must look newer.
      clock_.pass(record.as_of);
    }
    if (seat == seats_.end()) {
      if (options_.accepts_datacenters || knows_datacenter(record.dc)) {
        add_seat(record, self_.port, now);
      } else {
        ++counts_.refused_datacenter;
      }
    } else if (seat->second.is_own) {
      hear_of_own_seat(seat, record, now);
    } else {
      renew_seat(seat->second, record, now);
    }
    last = seat;
  }
}

/// Tries the seat after `last` before searching, because peers send their tables in our own order.
SeatMap::iterator Membership::find_seat(const SeatView& name, SeatMap::iterator last) {
  if (last != seats_.end()) {
    ++last;
    if (last != seats_.end() && last->first.view() == name) {
      return last;
    }
  }
  return seats_.find(name);
}

bool Membership::knows_datacenter(std::string_view datacenter) const {
  const auto first = seats_.lower_bound(SeatView{datacenter, {}, 0});
  return first != seats_.end() && first->first.datacenter == datacenter;
}

void Membership::add_seat(const dnode::GossipRecord& record, std::uint16_t port,
                          const Moment& now) {
  if (seats_.size() >= kSeatsMax) {
    ++counts_.refused_full;
    return;
  }
  seats_.emplace(SeatName{std::string(record.dc), std::string(record.rack), record.token},
                 Seat{.host = std::string(record.host),
                      .port = port,
                      .state = record.state,
                      .is_alive = record.state != NodeState::Down,
                      .as_of = record.as_of,
                      .pulse = PhiDetector(now.steady, kFirstPulseRounds * options_.interval)});
  ++counts_.seats_added;
  is_changed_ = true;
}

void Membership::renew_seat(Seat& seat, const dnode::GossipRecord& record, const Moment& now) {
  if (rank_of(record) <= rank_of(seat)) {
    return;
  }
  const bool was_alive = seat.is_alive;
  const bool is_later = record.as_of > seat.as_of;
  if (record.host != seat.host) {
    seat.host = record.host;
    seat.pulse = PhiDetector(now.steady, kFirstPulseRounds * options_.interval);
    ++counts_.seats_moved;
    is_changed_ = true;
  } else if (is_later && record.state != NodeState::Down) {
    seat.pulse.on_heartbeat(now.steady);
  }
  // Only a later timestamp revives a node. A peer that repeats an old one has not heard from it.
  seat.is_alive = record.state != NodeState::Down && (is_later || was_alive);
  const bool has_new_state = seat.is_alive != was_alive || seat.state != record.state;
  // After a long gap, list_members() may have to add or drop tokens of the seat's node.
  is_changed_ = is_changed_ || has_new_state || record.as_of - seat.as_of > silence_max();
  seat.state = record.state;
  seat.as_of = record.as_of;
}

void Membership::hear_of_own_seat(SeatMap::iterator seat, const dnode::GossipRecord& record,
                                  const Moment& now) {
  if (record.host != self_.host) {
    const auto own = std::ranges::find(own_, seat, &OwnSeat::seat);
    KVF_CHECK(own != own_.end());
    hear_rival(*own, record, now);
  } else if (rank_of(record) > rank_of(seat->second)) {
    clock_.pass(record.as_of);  // This node sent the record before it restarted.
  }
}

/// Another node claims one of this node's tokens. Their timestamps decide: the node that is ahead
/// by at least half of silence_max() keeps the token.
void Membership::hear_rival(OwnSeat& own, const dnode::GossipRecord& record, const Moment& now) {
  const std::chrono::sys_seconds mine = clock_.read(now);
  if (rounds_ < kJoiningRoundsMax) {
    if (record.as_of + silence_max() > mine) {
      clock_.pass(record.as_of + silence_max());
    }
    return;
  }
  if (record.as_of + silence_max() / 2 <= mine) {
    return;  // The other node will give the token up, or did so long ago.
  }
  const bool is_known = own.rival == record.host;
  if (is_known && record.as_of <= own.rival_as_of) {
    return;
  }
  own.rival = record.host;
  own.rival_as_of = record.as_of;
  own.rival_heard = now.steady;
  if (!is_known || record.state == NodeState::Down) {
    return;  // Records outlive their nodes, so a rival counts only once its timestamp advances.
  }
  if (record.as_of >= mine + silence_max() / 2) {
    lose_seat(own, record, now);
  } else if (self_.host > record.host) {
    // Neither node is clearly ahead, so the one with the greater host advances its clock and wins.
    clock_.pass(record.as_of + silence_max());
  } else if (record.as_of > mine) {
    // Give the token up. Peers pass on only the later claim, so the rival may never learn of ours.
    lose_seat(own, record, now);
  }
}

void Membership::lose_seat(OwnSeat& own, const dnode::GossipRecord& record, const Moment& now) {
  Seat& seat = own.seat->second;
  seat.is_own = false;
  ++counts_.seats_lost;
  // A jump of the wall clock must not let this node's second claim beat a live winner.
  clock_.ignore_calendar();
  own.rival.clear();
  renew_seat(seat, record, now);
}

void Membership::merge_seeds(std::span<const Seed> seeds, const Moment& now) {
  // A provider's later answer overrides its earlier ones, but never a record from gossip.
  const auto as_of = dnode::kNeverHeardOf + std::chrono::seconds(seed_answers_);
  seed_answers_ = std::min(seed_answers_ + 1, kSeedAnswersMax);
  for (const Seed& seed : seeds) {
    for (const Token& token : seed.tokens) {
      const dnode::GossipRecord record{
          .dc = seed.datacenter,
          .rack = seed.rack,
          .token = token.magnitude,
          .as_of = as_of,
          .state = options_.is_gossiping ? NodeState::Down : NodeState::Normal,
          .host = seed.host};
      const auto found = seats_.find(SeatView{record.dc, record.rack, record.token});
      if (found == seats_.end()) {
        add_seat(record, seed.port, now);
        continue;
      }
      Seat& seat = found->second;
      if (seat.is_own) {
        continue;
      }
      renew_seat(seat, record, now);
      if (seat.host == seed.host && seat.port != seed.port) {
        seat.port = seed.port;  // Gossip records carry no port.
        is_changed_ = true;
      }
    }
  }
}

void Membership::on_contact(const Member& member, const Moment& now) {
  for (const Token& token : member.tokens) {
    const auto seat = seats_.find(SeatView{member.datacenter, member.rack, token.magnitude});
    if (seat != seats_.end() && seat->second.host == member.host) {
      revive(seat->second, now);
    }
  }
}

void Membership::on_contact(std::string_view host, const Moment& now) {
  for (auto& [name, seat] : seats_) {
    if (seat.host == host) {
      revive(seat, now);
    }
  }
}

void Membership::revive(Seat& seat, const Moment& now) {
  if (seat.is_own) {
    return;
  }
  seat.pulse.on_heartbeat(now.steady);
  const bool is_only_listed = seat.as_of < kHeardMin && seat.state == NodeState::Down;
  if (!seat.is_alive || is_only_listed) {
    seat.is_alive = true;
    seat.state = is_only_listed ? NodeState::Normal : seat.state;
    is_changed_ = true;
  }
}

}  // namespace kvferry::ring

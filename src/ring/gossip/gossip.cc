#include "ring/gossip/gossip.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <utility>

namespace kvferry::ring {
namespace {

/// A node that shuts down sends its last records to about this many nodes.
constexpr std::size_t kFarewells = 3;

/// Maps `random` to a number below `end`.
std::size_t pick(std::uint32_t random, std::size_t end) noexcept {
  return static_cast<std::size_t>((std::uint64_t{random} * end) >> 32U);
}

GossipAddress address_of(const Member& member, const SelfNode& self) {
  return {.host = member.host,
          .port = member.port,
          .is_same_datacenter = member.datacenter == self.datacenter};
}

bool is_reachable(const Member& member) noexcept {
  return member.is_alive && member.state != NodeState::Down;
}

}  // namespace

int gossip_rounds_max(std::size_t nodes) noexcept {
  const double size = static_cast<double>(std::max(nodes, std::size_t{2}));
  return static_cast<int>(std::ceil(2.0 * (std::log2(size) + std::log(size)))) + 8;
}

std::size_t Gossip::on_payload(std::string_view payload, const Moment& now) {
  const dnode::GossipUpdate update = dnode::parse_gossip(payload);
  if (!update.heartbeat_from.empty()) {
    members_.on_contact(update.heartbeat_from.substr(0, update.heartbeat_from.rfind(':')), now);
  }
  if (!update.records.empty()) {
    greet(update.records.front());
  }
  members_.merge(update.records, now);
  return update.faults;
}

/// Schedules a gossip message to a node that would otherwise receive none. `sender` is the first
/// record of a received message, and describes the node that sent it. A joining sender needs a
/// message because it knows no other nodes yet. If two nodes claim one token (a position on the
/// ring), the loser needs one, because all nodes are about to drop the loser from their member
/// tables, and it would never learn that it has lost.
void Gossip::greet(const dnode::GossipRecord& sender) {
  const TokenRecord* const token_record = members_.token_record_of(sender);
  const auto answer = [&](std::string_view host) {
    GossipAddress address{
        .host = std::string(host),
        .port = token_record != nullptr ? token_record->port : members_.self().port,
        .is_same_datacenter = sender.dc == members_.self().datacenter};
    if (host != members_.self().host && newcomers_.size() < kNewcomersMax &&
        std::ranges::find(newcomers_, address) == newcomers_.end()) {
      newcomers_.push_back(std::move(address));
    }
  };
  if (sender.state == NodeState::Joining) {
    answer(sender.host);
  }
  if (token_record != nullptr && token_record->host != sender.host) {
    const bool takes_over = !token_record->is_own && rank_of(sender) > rank_of(*token_record);
    answer(takes_over ? std::string_view(token_record->host) : sender.host);
  }
}

GossipRound Gossip::on_round(const Moment& now, std::uint64_t random) {
  members_.on_round(now);
  GossipRound round;
  if (!members_.options().is_gossiping) {
    return round;
  }
  const auto known = members_.snapshot();
  const NodeState state = members_.state();
  std::vector<dnode::GossipRecord> records;
  if (state == NodeState::Joining) {
    for (const Member& member : known->members) {
      if (!member.is_self) {
        round.targets.push_back(address_of(member, members_.self()));
      }
    }
    records = members_.own_records();
  } else if (state == NodeState::Down) {
    for (std::size_t i = 0; i < kFarewells; ++i) {
      choose_one(*known, std::rotl(random, static_cast<int>(i) * 21), round);
    }
    records = members_.own_records();
  } else {
    choose_one(*known, random, round);
    records = members_.all_records(now);
  }
  if (!round.targets.empty()) {
    // compose_gossip() fails only for invalid names, and the names in these records were validated
    // when they arrived.
    static_cast<void>(dnode::compose_gossip(records, payload_bytes_max_, round.payloads));
  }
  return round;
}

/// Adds one random live node to the targets of `round`, and one node that awaits an answer or
/// claims this node's token, if there is such a node. It may also add a node that seems down, with
/// a probability that grows with the share of such nodes.
void Gossip::choose_one(const MembershipSnapshot& known, std::uint64_t random, GossipRound& round) {
  std::vector<const Member*> alive;
  std::vector<const Member*> down;
  for (const Member& member : known.members) {
    if (member.is_self) {
      continue;
    }
    if (is_reachable(member)) {
      alive.push_back(&member);
    } else {
      down.push_back(&member);
    }
  }
  const auto add = [&](GossipAddress address) {
    if (std::ranges::find(round.targets, address) == round.targets.end()) {
      round.targets.push_back(std::move(address));
    }
  };
  if (!newcomers_.empty()) {
    add(std::move(newcomers_.front()));
    newcomers_.erase(newcomers_.begin());
  } else if (!members_.rival().empty()) {
    // Another node claims one of this node's tokens. Send to that node directly, because other
    // nodes pass on only the later of two claims.
    add({.host = std::string(members_.rival()), .port = members_.self().port});
  }
  if (!alive.empty()) {
    add(address_of(*alive[pick(static_cast<std::uint32_t>(random), alive.size())],
                   members_.self()));
  }
  const std::size_t chosen =
      pick(static_cast<std::uint32_t>(random >> 32U), std::max(alive.size() + 1, down.size()));
  if (chosen < down.size()) {
    add(address_of(*down[chosen], members_.self()));
  }
}

}  // namespace kvferry::ring

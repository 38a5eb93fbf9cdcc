#include "ring/engine/backup/ring_profile.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "ring/engine/ranges/founding/protocol_switch.h"
#include "ring/engine/ranges/log_directory.h"
#include "ring/engine/state/join.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

/// Describes a range, with its replicas in the order in which a backup should try them. Up-to-date
/// followers come first. A backup from a follower delays no client. A follower also learns which
/// keys a Lua script writes before they change, and so can save their old values, whereas the
/// leader learns of undeclared keys too late. Among equals, the nearest replica comes first.
RangeProfile profile_range(const NodeContext& node, const LogDirectory& directory,
                           const LogRange& range) {
  RangeProfile profile{.name = name_of(range.range->places), .shape = range.shape};
  for (const Owner& owner : range.range->owners) {
    if (node.peers.is_responsive(owner.id)) {
      profile.sources.push_back(owner.id);
    }
  }
  std::ranges::stable_sort(profile.sources, {}, [&](NodeId id) {
    const RangeStatus* const status = directory.status_of(id, range);
    return std::tuple(status != nullptr && !status->is_current,
                      status != nullptr && status->leader == id, id == range.voters.front());
  });
  return profile;
}

}  // namespace

MemberProfile profile_store(const NodeContext& node) {
  if (!node.state.is_ready()) {
    return {};
  }
  const ReplicaStoreStats& figures = node.state.figures();
  return {.format = node.state.opening().format,
          .has_keys = figures.items != 0 && !node.records.is_certainly_empty(),
          .evicts = node.state.opening().evicts,
          .limit_bytes = node.state.opening().has_flash ? 0 : figures.limit_bytes,
          .evictions = figures.evictions};
}

void profile_ring(NodeContext& node, const LogDirectory& directory, const ProtocolSwitch& protocol,
                  base::Callback<void(RingProfile&&)> done) {
  if (!directory.is_on()) {
    done({.error = directory.layout()->ranges.empty()
                       ? "the ring has no logs; name one `ordering_datacenter` on all nodes"
                       : "the ring has no logs yet; `kvferry ring status` shows what it is "
                         "waiting for"});
    return;
  }
  const auto ring =
      std::make_shared<RingProfile>(RingProfile{.unix_ms = node.clock.unix_ms(),
                                                .ring_hash = node.layout().hash(),
                                                .databases = protocol.common_databases(),
                                                .takes_pieces = true,
                                                .takes_streams = true});
  for (const LogRange& range : directory.layout()->ranges) {
    ring->ranges.push_back(profile_range(node, directory, range));
  }
  for (const auto& bucket : node.buckets.all()) {
    ring->buckets.push_back(
        {bucket.name, bucket.replicas_max, &bucket == node.buckets.default_type()});
  }
  const auto join = Join::start(
      [ring, done = std::move(done)](bool /*is_done*/) mutable { done(std::move(*ring)); });
  for (const auto& [id, member] : node.roster.all()) {
    if (member.entry.member_state != MemberState::Member) {
      continue;
    }
    auto on_reply = [ring, asked = id, name = member.name,
                     rack = member.entry.datacenter + "/" + member.entry.rack,
                     step = join->branch()](MemberProfile* reply) {
      MemberProfile& one = ring->members.emplace_back(reply == nullptr ? MemberProfile{} : *reply);
      std::tie(one.id, one.name, one.rack) = std::tie(asked, name, rack);
      step(true);
    };
    if (node.peers.is_responsive(id)) {
      node.messenger.call(id, Describe{id}, std::move(on_reply));
    } else {
      on_reply(nullptr);
    }
    // Test whether the member can transfer large values in pieces, by sending it a Discard request
    // that has nothing to discard. A member that accepts a Discard for an encoding can also read
    // and store pieces of that encoding.
    const auto probe = [&, asked = id](std::uint8_t encoding, std::optional<bool>& is_taken) {
      const Stage discard{.piece = {.kind = Piece::Kind::Discard, .value = {.encoding = encoding}}};
      node.messenger.call(asked, discard,
                          [ring, &is_taken, step = join->branch()](const StageReply* reply) {
                            is_taken = is_taken == true && reply != nullptr && reply->is_staged;
                            step(true);
                          });
    };
    if (node.peers.is_responsive(id)) {
      probe(0, ring->takes_pieces);
      probe(kStreamEncoding, ring->takes_streams);
    }
  }
  join->close();
}

}  // namespace kvferry::convergence

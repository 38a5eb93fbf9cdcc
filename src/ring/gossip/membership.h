// Membership holds one node's view of the ring, and produces the records that the node gossips. A
// token is a position on the ring, and the table has one TokenRecord for each token of each rack.
//
//     peers' records --merge()--> table --snapshot()--> readers
//      seed lists --merge_seeds()--^  |
//   each interval --on_round()-----^  +--own_records(), all_records()--> peers
//
// Merging is commutative, associative and idempotent, because the highest-ranking record for a
// token wins (rank_of()). Nodes that have received the same records therefore agree. A node never
// accepts a peer's record about itself, and answers an outdated one with a later timestamp.
//
// If two nodes claim one token, the node that joined last takes it, as when it replaces a dead
// node. The loser gives up the token and reports that in counts(). This needs no synchronized
// clocks, because the joining node advances its own timestamps far enough.
//
// Records outlive their nodes, so the winner may already be dead. After kSilentRounds without a
// newer record from the winner, the loser therefore claims the token once more, with a timestamp
// just after the winner's last record. A live winner's timestamps are far ahead by then, so it
// keeps the token permanently.
//
// Source: The records are those of Netflix Dynomite's gossip. Unlike in Dynomite, a node keeps
// gossiping in STANDBY, because its peers would otherwise not learn of that state.
// Threads: Only the control thread uses it, but any thread may read a snapshot. The caller supplies
// the time.
#pragma once

#include <chrono>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "core/base/clock.h"
#include "core/protocol/dnode/gossip.h"
#include "ring/gossip/membership_clock.h"
#include "ring/gossip/membership_states.h"
#include "ring/gossip/phi.h"
#include "ring/gossip/seeds.h"
#include "ring/topology/token.h"

namespace kvferry::ring {

struct Member {
  std::string datacenter;
  std::string rack;
  std::string host;  // A host name or an address, as the node announces it.
  std::uint16_t port = 0;
  /// The node's positions on the ring in ascending order, of which there is at least one.
  std::vector<Token> tokens;
  NodeState state = NodeState::Unknown;
  /// False if the node's heartbeats have stopped, it announced DOWN, or an operator marked it as
  /// down. The node keeps its tokens in all these cases.
  bool is_alive = false;
  bool is_self = false;

  friend bool operator==(const Member&, const Member&) = default;
};

/// An immutable list of the ring's members, which any thread may read. Two nodes that have received
/// the same records, in any order, list the same members in the same order. Only the local
/// observations is_alive and is_self differ.
struct MembershipSnapshot {
  /// The members, sorted by datacenter, rack and first token.
  std::vector<Member> members;
  /// Increases with each change of `members`.
  std::uint64_t version = 0;

  /// Returns this node's own entry, or null if other nodes have taken over all of its tokens.
  const Member* self() const noexcept {
    for (const Member& member : members) {
      if (member.is_self) {
        return &member;
      }
    }
    return nullptr;
  }
};

/// After this many gossip intervals without a heartbeat, a node is gossiped as DOWN. A token that
/// its node has stopped announcing for this long leaves the ring. Netflix Dynomite uses the same
/// number.
inline constexpr int kSilentRounds = 40;
/// A joining node that receives no gossip starts serving alone after this many gossip intervals.
/// For the same time after its start, a node counts as new: if an older node claims the same token
/// (a position on the ring), the new node wins.
inline constexpr int kJoiningRoundsMax = 10;
/// If a node has lost all its tokens (its positions on the ring) to another node whose heartbeats
/// then stop, it claims the tokens again. Before it serves requests, it waits this many gossip
/// intervals, in case the other node is alive and objects.
inline constexpr int kReclaimRounds = 20;
/// A gossip record whose timestamp is further in the future than this is rejected.
inline constexpr std::chrono::hours kAheadMax{24};
/// The limit on tokens in the whole ring.
inline constexpr std::size_t kTokenRecordsMax = dnode::kGossipRecordsMax;

struct MembershipOptions {
  base::Millis interval{1000};
  /// If false, the node sends no gossip, and peers count as alive until they announce DOWN.
  bool is_gossiping = true;
  /// Whether gossip may introduce a new datacenter. It is false in a ring with Netflix Dynomite
  /// nodes, which crash on gossip about a datacenter that their configuration lacks.
  bool accepts_datacenters = true;
  /// Whether a token stays in the ring after its node stops announcing it. It is true in a ring
  /// with Netflix Dynomite nodes, which never forget a token, because this node must route as they
  /// do.
  bool keeps_left_tokens = false;
};

struct SelfNode {
  std::string datacenter;
  std::string rack;
  std::string host;  // The address at which peers reach this node.
  std::uint16_t port = 0;
  std::vector<Token> tokens;
};

struct MembershipCounts {
  std::uint64_t records = 0;       // All gossip records received.
  std::uint64_t tokens_added = 0;  // Tokens that this node learned of for the first time.
  std::uint64_t tokens_moved = 0;  // Known tokens that moved to another host.
  std::uint64_t tokens_lost = 0;   // This node's tokens that another node took over.
  /// Records rejected because they were dated more than kAheadMax in the future.
  std::uint64_t refused_late = 0;
  /// New tokens rejected because the table already had kTokenRecordsMax.
  std::uint64_t refused_full = 0;
  std::uint64_t refused_datacenter = 0;
};

/// The key of Membership's table: one token (a position on the ring) of one rack of one datacenter.
/// One node owns the token, and another node may take it over. Gossip records have the same key, so
/// a node with several tokens sends several records with the same host.
struct TokenNameView {
  std::string_view datacenter;
  std::string_view rack;
  std::uint32_t token = 0;

  friend auto operator<=>(const TokenNameView&, const TokenNameView&) = default;
};

struct TokenName {
  std::string datacenter;
  std::string rack;
  std::uint32_t token = 0;

  TokenNameView view() const noexcept { return {datacenter, rack, token}; }
};

/// Lets a TokenMap be searched with a TokenNameView.
struct TokenNameLess {
  using is_transparent = void;
  bool operator()(const TokenName& left, const TokenName& right) const noexcept {
    return left.view() < right.view();
  }
  bool operator()(const TokenName& left, const TokenNameView& right) const noexcept {
    return left.view() < right;
  }
  bool operator()(const TokenNameView& left, const TokenName& right) const noexcept {
    return left < right.view();
  }
};

struct TokenRecord {
  std::string host;
  std::uint16_t port = 0;
  dnode::NodeState state = dnode::NodeState::Unknown;
  bool is_alive = false;
  bool is_own = false;
  std::chrono::sys_seconds as_of{};  // The record's timestamp, by its node's clock.
  PhiDetector pulse;
};

using TokenMap = std::map<TokenName, TokenRecord, TokenNameLess>;

/// Of two gossip records for the same token, the record with the higher rank wins. The order is
/// total, so the result does not depend on the order or the repetition of records.
///
/// DOWN ranks lowest among equal timestamps. A Netflix Dynomite node that loses contact with a peer
/// repeats the peer's last timestamp with the state DOWN, although other nodes may still reach that
/// peer.
inline auto rank_of(std::chrono::sys_seconds as_of, dnode::NodeState state,
                    std::string_view host) noexcept {
  return std::tuple(as_of, state != dnode::NodeState::Down, state, host);
}
inline auto rank_of(const TokenRecord& token_record) noexcept {
  return rank_of(token_record.as_of, token_record.state, token_record.host);
}
inline auto rank_of(const dnode::GossipRecord& record) noexcept {
  return rank_of(record.as_of, record.state, record.host);
}

class Membership {
 public:
  /// Gossip records carry no port, so a node that is known only from gossip gets the port of
  /// `self`.
  Membership(SelfNode self, const MembershipOptions& options, const Moment& now);
  Membership(const Membership&) = delete;
  Membership& operator=(const Membership&) = delete;

  // The following methods take input from peers and seed providers.

  /// Merges the records of one gossip message.
  void merge(std::span<const dnode::GossipRecord> records, const Moment& now);
  /// Merges the configured seeds or a seed provider's list. A record that a node has gossiped about
  /// itself takes precedence over its seed.
  void merge_seeds(std::span<const Seed> seeds, const Moment& now);
  /// Reports direct contact with `member`, such as a connection or a reply, which counts as a
  /// heartbeat of that member.
  void on_contact(const Member& member, const Moment& now);
  /// Reports direct contact with the node at `host`, which counts as a heartbeat of that node.
  void on_contact(std::string_view host, const Moment& now);

  // The following methods are driven by this node's own timer or operator.

  /// Call this once per gossip interval. It timestamps this node's records, detects silent nodes,
  /// and moves from JOINING to NORMAL when it is time.
  void on_round(const Moment& now);
  /// Sets the state that an operator chose, or DOWN at shutdown. Setting NORMAL also reclaims the
  /// tokens that other nodes have taken over.
  void set_state(NodeState state, const Moment& now);
  /// Marks the nodes at `host` as down on an operator's command, or as up again. Returns the number
  /// of nodes at `host`.
  std::size_t hold_down(std::string_view host, bool is_down);

  // The following methods report the table's current state.

  NodeState state() const noexcept { return state_; }
  /// Whether other nodes hold all of this node's tokens, or held them less than kReclaimRounds
  /// gossip intervals ago.
  bool has_lost_tokens() const noexcept;
  const SelfNode& self() const noexcept { return self_; }
  const MembershipOptions& options() const noexcept { return options_; }
  const MembershipCounts& counts() const noexcept { return counts_; }
  /// Returns the current list of members, which stays valid when this object changes.
  std::shared_ptr<const MembershipSnapshot> snapshot();
  /// Returns the table's entry for the token that `record` names, or null. The entry lives as long
  /// as this object.
  const TokenRecord* token_record_of(const dnode::GossipRecord& record) const;
  /// Returns the host of another node that has recently claimed one of this node's tokens, while
  /// the conflict is still undecided. Otherwise it returns "".
  std::string_view rival() const noexcept;
  /// Returns the gossip records of this node's own tokens. They contain views, which are valid
  /// until the next call that changes this object.
  std::vector<dnode::GossipRecord> own_records() const;
  /// Returns the gossip records of the whole table: first this node's, and then the other nodes' by
  /// datacenter and rack.
  std::vector<dnode::GossipRecord> all_records(const Moment& now) const;

 private:
  /// One of this node's configured tokens, and the other node (`rival`) that claims it too, if any.
  struct OwnToken {
    TokenMap::iterator token_record;
    std::string rival;
    std::chrono::sys_seconds rival_as_of{};
    base::SteadyTime rival_heard{};
    bool may_claim_again = true;
  };

  void take_tokens(const Moment& now);
  void take_token(OwnToken& own);
  void claim_deserted_tokens(const Moment& now);
  void date_own_tokens(const Moment& now);
  void settle_rivals(const Moment& now);
  void settle_joining();

  TokenMap::iterator find_token(const TokenNameView& name, TokenMap::iterator last);
  bool knows_datacenter(std::string_view datacenter) const;
  void add_token(const dnode::GossipRecord& record, std::uint16_t port, const Moment& now);
  void renew_token(TokenRecord& token_record, const dnode::GossipRecord& record, const Moment& now);
  void on_claim_of_own_token(TokenMap::iterator token_record, const dnode::GossipRecord& record,
                             const Moment& now);
  void hear_rival(OwnToken& own, const dnode::GossipRecord& record, const Moment& now);
  void lose_token(OwnToken& own, const dnode::GossipRecord& record, const Moment& now);
  void revive(TokenRecord& token_record, const Moment& now);

  /// Returns how long a node may be silent before it is gossiped as DOWN: kSilentRounds intervals,
  /// each rounded up to whole seconds because timestamps have that resolution.
  std::chrono::seconds silence_max() const noexcept;
  bool is_silent(const TokenRecord& token_record, const Moment& now) const noexcept;
  dnode::GossipRecord record_of(const TokenMap::value_type& entry, const Moment& now) const;
  std::vector<Member> list_members();

  SelfNode self_;
  MembershipOptions options_;
  StampClock clock_;
  std::chrono::sys_seconds as_of_{};  // The timestamp of this node's records.
  NodeState state_ = NodeState::Joining;
  /// Gossip rounds since this node claimed its tokens, capped at kJoiningRoundsMax.
  int rounds_ = 0;
  bool has_heard_ = false;  // This node has received gossip since it claimed its tokens.
  int reclaim_rounds_left_ = 0;
  std::uint32_t seed_answers_ = 0;

  TokenMap token_records_;
  std::vector<OwnToken> own_;
  std::vector<std::string> held_down_;  // The hosts that an operator has marked as down.
  MembershipCounts counts_;

  bool is_changed_ = true;  // snapshot_ may be out of date.
  /// Whether some node's latest gossip has omitted one of its tokens (its positions on the ring).
  /// That token may expire later, so each gossip round must rebuild snapshot_ meanwhile.
  bool has_left_tokens_ = false;
  std::shared_ptr<const MembershipSnapshot> snapshot_;
};

}  // namespace kvferry::ring

// Membership: what one node knows of the ring, and what it says of itself.
//
//   records of others --merge()--> seats --snapshot()--> readers
//        seed lists --merge_seeds()--^  |
//   once an interval --on_round()----^  +--own_records(), all_records()--> others
//
// Merging is commutative, associative and idempotent: of all records of a seat the greatest holds
// (rank_of() in membership_seats.h), so nodes that have heard the same know the same. A node never
// takes from others what it is itself; it answers older news of itself with a later time.
//
// Two nodes may claim one token. Whoever joins last takes it over, as a replacement does for a node
// that died; the other one notices, gives the seat up, and says so in counts(). Nobody has to
// compare clocks for that: the one that joins dates itself far enough ahead.
// Records outlive their nodes, so the winner may be dead already. Whoever gave way therefore claims
// the token once more when it has not heard of the winner for kSilentRounds, dated just past the
// winner's last record: a winner that lives is far ahead by then, and keeps the token for good.
//
// Source:    the gossip of Netflix Dynomite, of which the records are. Unlike there a node that is
//            in state STANDBY goes on with gossip, or nobody would hear of it.
// Threads:   one (control's); snapshots may be read by all. Time is handed in.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "protocol/dnode/gossip.h"
#include "ring/membership/membership_clock.h"
#include "ring/membership/membership_seats.h"
#include "ring/membership/membership_snapshot.h"
#include "ring/membership/membership_states.h"
#include "ring/membership/seeds.h"
#include "ring/topology/token.h"

namespace kvferry::ring {

/// So many intervals without news of a node, and it is said to be down; so many, and a token that
/// its node has left behind is out of the ring. The number is that of the C implementation.
inline constexpr int kSilentRounds = 40;
/// A node that joins and hears nobody for so many intervals is on its own, and starts. As long it
/// counts as new: it takes tokens over from others, not they from it.
inline constexpr int kJoiningRoundsMax = 10;
/// A node that claims lost tokens again by itself waits so many intervals for the winner to object.
inline constexpr int kReclaimRounds = 20;
/// Records that are dated later than this after now are refused.
inline constexpr std::chrono::hours kAheadMax{24};
/// Tokens of the whole ring.
inline constexpr std::size_t kSeatsMax = dnode::kGossipRecordsMax;

struct MembershipOptions {
  base::Millis interval{1000};
  /// Without it nobody is told anything, and nodes count as alive until they say goodbye.
  bool is_gossiping = true;
  /// False in a ring with C nodes: they die when they hear of a datacenter that is not in their
  /// files.
  bool accepts_datacenters = true;
  /// True in a ring with C nodes: they never forget a token, so its keys must go the same way here.
  bool keeps_left_tokens = false;
};

struct SelfNode {
  std::string datacenter;
  std::string rack;
  std::string host;  // As others reach it.
  std::uint16_t port = 0;
  std::vector<Token> tokens;
};

struct MembershipCounts {
  std::uint64_t records = 0;       // All that came.
  std::uint64_t seats_added = 0;   // Tokens that were not known.
  std::uint64_t seats_moved = 0;   // A known token has another host now.
  std::uint64_t seats_lost = 0;    // Own tokens that another node has taken over.
  std::uint64_t refused_late = 0;  // Records dated more than kAheadMax ahead.
  std::uint64_t refused_full = 0;  // New tokens above kSeatsMax.
  std::uint64_t refused_datacenter = 0;
};

class Membership {
 public:
  /// A port that a record does not say is that of this node (records have none).
  Membership(SelfNode self, const MembershipOptions& options, const Moment& now);
  Membership(const Membership&) = delete;
  Membership& operator=(const Membership&) = delete;

  // What others say.

  /// `records` are those of one message of another node.
  void merge(std::span<const dnode::GossipRecord> records, const Moment& now);
  /// Configured nodes, or a new answer of a provider. What a node says of itself goes before it.
  void merge_seeds(std::span<const Seed> seeds, const Moment& now);
  /// `member` was heard directly: a connection stands, a reply came. As good as a heartbeat.
  void on_contact(const Member& member, const Moment& now);
  /// The same, by a node that says nothing but where it is.
  void on_contact(std::string_view host, const Moment& now);

  // What this node does.

  /// Once an interval: dates own records, looks for silent nodes, ends JOINING. `has_contacts`:
  /// there are addresses of others of which nothing else is known yet.
  void on_round(const Moment& now, bool has_contacts = false);
  /// For operators, and DOWN as the last word. NORMAL also claims tokens again that were lost.
  void set_state(NodeState state, const Moment& now);
  /// An operator says that the nodes at `host` are down, or no longer so. Returns how many there
  /// are.
  std::size_t hold_down(std::string_view host, bool is_down);

  // What is known.

  NodeState state() const noexcept { return state_; }
  /// Whether other nodes hold all tokens of this one, or did so less than kReclaimRounds ago.
  bool has_lost_tokens() const noexcept;
  const SelfNode& self() const noexcept { return self_; }
  const MembershipOptions& options() const noexcept { return options_; }
  const MembershipCounts& counts() const noexcept { return counts_; }
  std::shared_ptr<const MembershipSnapshot> snapshot();
  /// What is known of the token of `record`, or null. Lives as long as this does.
  const Seat* seat_of(const dnode::GossipRecord& record) const;
  /// A host that has lately claimed a token of this node, while that is not settled; or empty.
  std::string_view rival() const noexcept;
  /// Views of what is known: they live until the next call that changes something.
  std::vector<dnode::GossipRecord> own_records() const;
  /// Own ones first, then all others by datacenter and rack.
  std::vector<dnode::GossipRecord> all_records(const Moment& now) const;

 private:
  /// A token of this node, and the other node that claims it, if there is one.
  struct OwnSeat {
    SeatMap::iterator seat;
    std::string rival;
    std::chrono::sys_seconds rival_as_of{};
    base::SteadyTime rival_heard{};
    bool may_claim_again = true;
  };

  void take_seats(const Moment& now);
  void take_seat(OwnSeat& own);
  void claim_deserted_seats(const Moment& now);
  void date_own_seats(const Moment& now);
  void settle_rivals(const Moment& now);
  void settle_joining(bool has_contacts);

  SeatMap::iterator find_seat(const SeatView& name, SeatMap::iterator last);
  bool knows_datacenter(std::string_view datacenter) const;
  void add_seat(const dnode::GossipRecord& record, std::uint16_t port, const Moment& now);
  void renew_seat(Seat& seat, const dnode::GossipRecord& record, const Moment& now);
  void hear_of_own_seat(SeatMap::iterator seat, const dnode::GossipRecord& record,
                        const Moment& now);
  void hear_rival(OwnSeat& own, const dnode::GossipRecord& record, const Moment& now);
  void lose_seat(OwnSeat& own, const dnode::GossipRecord& record, const Moment& now);
  void revive(Seat& seat, const Moment& now);

  /// kSilentRounds intervals, in which times of whole seconds can tell something.
  std::chrono::seconds silence_max() const noexcept;
  bool is_silent(const Seat& seat, const Moment& now) const noexcept;
  dnode::GossipRecord record_of(const SeatMap::value_type& entry, const Moment& now) const;
  std::vector<Member> list_members();

  SelfNode self_;
  MembershipOptions options_;
  StampClock clock_;
  std::chrono::sys_seconds as_of_{};  // Of the own records.
  NodeState state_ = NodeState::Joining;
  int rounds_ = 0;          // Since it claims its tokens, up to kJoiningRoundsMax.
  bool has_heard_ = false;  // Of another node, since then.
  int reclaim_rounds_left_ = 0;
  std::uint32_t seed_answers_ = 0;

  SeatMap seats_;
  std::vector<OwnSeat> own_;
  std::vector<std::string> held_down_;  // Hosts.
  MembershipCounts counts_;

  bool is_changed_ = true;        // Since the last snapshot.
  bool has_left_tokens_ = false;  // Some node may have tokens that it has left: time will tell.
  std::shared_ptr<const MembershipSnapshot> snapshot_;
};

}  // namespace kvferry::ring

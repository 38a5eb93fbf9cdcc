// Traces: finds the members whose stores have another history than this node's, although they have
// its ring id. Such a store is a copy that has run elsewhere, or one that was put back.
//
// Two members are in dispute if one's store lacks a mark that the other has seen (store_trace.h).
// They then exchange nothing but hellos, so neither takes an entry, a flush, a list or a failover
// from the other. A member that is in dispute with a majority is outvoted, and keeps its data.
//
// Threads: that of the engine.
// Lifetime: The Context and the Contacts must outlive it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "ring/members/contacts.h"
#include "ring/members/ports.h"
#include "ring/model/node_state.h"

namespace kvferry::convergence::members {

class Traces {
 public:
  Traces(Context& context, const Contacts& contacts) noexcept
      : context_(context), contacts_(contacts) {}

  /// Whether a store that opens again has the last state that it has confirmed to this process.
  bool is_latest(const NodeState& stored) const;
  /// `stored` is null unless the store has a state of this node.
  void on_store_opened(const NodeState* stored, bool is_intact);
  /// Returns the trace for a state that is about to be saved. Its last mark is new.
  StoreTrace next_trace();
  void on_saved(const Mark& mark) noexcept { saved_ = mark; }
  /// Returns the mark to announce, which is zero until this process has saved one.
  const Mark& saved() const noexcept { return saved_; }
  /// Records the mark that a member has announced, and returns whether it is from a new process.
  bool note(NodeId member, const Mark& mark);
  /// Replaces what this node has seen of its peers.
  void set_seen(const std::vector<PeerMark>& marks);

  /// Takes in what a request or a reply says about this node's store.
  void on_hello(const Hello& hello);
  /// Whether the Hello can change the result of review().
  bool needs_review(const Hello& hello) const;
  /// Counts the members on each side. It must run after every change of a contact.
  void review();
  /// Adds what the receiver needs to compare the two stores. `theirs` is its last Hello, or null.
  void extend(Hello& hello, NodeId receiver, const Hello* theirs) const;

  /// Whether this node must take nothing from the sender.
  bool refuses(const Hello& hello) const;
  /// Whether the sender alone has a list, a flush or a forced failover, no mark shows that its
  /// store is of this history, and enough other members answer without that decision.
  bool is_contradicted(const Hello& hello) const;
  /// Whether this node must take nothing from the sender until a second member has its decisions.
  /// Unlike a dispute, that needs no operator, because the others may only be late.
  bool awaits_witness(const Hello& hello) const;
  /// Whether this store has the last mark that each member has seen of it, and one has seen a mark.
  bool is_last_seen_store() const;
  /// Whether a majority goes on without this node.
  bool is_outvoted() const noexcept { return is_outvoted_; }
  /// Whether some member reports that a majority goes on without it.
  bool knows_of_outvoted_member() const;
  /// The members that this node refuses.
  const std::set<NodeId>& rivals() const noexcept { return rivals_; }
  /// Returns true once if the store was put back, so that the node must recover like one that has
  /// lost data.
  bool take_rollback() noexcept { return std::exchange(is_rolled_back_, false) && is_intact(); }
  /// Continues a sentence about a node in dispute. `is_self` tells which side that node is on.
  std::string describe_dispute(bool is_self) const;

  /// Asks the rivals to give their history up. Only this process asks, and only for a while, so
  /// that no copy of its store can repeat the request.
  void choose();
  /// Whether an operator has chosen the sender's history instead of this node's.
  bool must_yield_to(const Hello& hello) const;

 private:
  /// How a store relates to a mark that a peer has seen of it.
  enum class Finding : std::uint8_t {
    Has,     // Or nothing is proven.
    Behind,  // The store is a snapshot of its last process. One peer's mark proves that.
    Lacks,   // It was put back, or the peer has seen a copy of it.
  };

  static Finding search(const Stamp& mark, std::uint32_t process,
                        const std::vector<Stamp>& earlier);
  bool is_intact() const noexcept;
  std::vector<PeerMark> list_seen() const;
  Mark seen_of(const Hello& hello) const;
  bool is_comparable(const Hello& hello) const;
  Finding find_own(const Hello& hello) const;
  bool lacks_seen_mark(const Hello& hello) const;
  bool has_gone_another_way(const Hello& hello) const;
  bool has_new_force(const Hello& hello) const;
  bool is_unproven_force(const Hello& hello) const;
  bool has_shown_mark(const Hello& hello) const;
  bool has_lone_decision(const Hello& hello) const;
  bool awaits_answers() const;
  bool objects_to(const Hello& hello) const;
  bool has_evidence(const Hello& hello) const;
  bool disputes(const Hello& hello) const;
  bool has_enough_racks() const;
  std::vector<const Hello*> find_hellos() const;
  void count_supporters(const std::vector<const Hello*>& hellos);
  void review_forces(const std::vector<const Hello*>& hellos);
  void review_recovery(const std::vector<const Hello*>& hellos);
  void review_rollback(const std::vector<const Hello*>& hellos);

  Context& context_;
  const Contacts& contacts_;
  std::uint32_t process_ = 0;   // It is set when the store first opens.
  std::vector<Stamp> earlier_;  // As in HelloTrace.
  /// That of a store that has opened intact and with data, or has recovered since.
  Stamp intact_incarnation_;
  Mark saved_;
  std::map<NodeId, Mark> seen_;

  // As of the last review().
  std::set<NodeId> rivals_;
  std::map<NodeId, std::uint32_t> supporters_;  // Their processes, with this one.
  std::uint32_t majority_ = 0;
  bool refuses_lone_force_ = false;
  bool is_outvoted_ = false;

  /// A majority has accepted this process's store, so a single peer no longer makes it recover.
  bool is_accepted_ = false;
  bool is_rolled_back_ = false;
  bool has_outvoted_force_ = false;  // A majority was against the present lone forced decision.
  std::optional<base::SteadyTime> chosen_until_;
};

}  // namespace kvferry::convergence::members

// Host: all that the membership protocol needs from the rest of the node, apart from the
// Environment. Context: what the parts of that protocol share.
//
// Threads: that of the engine.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/callback.h"
#include "core/base/result.h"
#include "ring/members/change.h"
#include "ring/members/messages.h"
#include "ring/model/environment.h"
#include "ring/model/settings.h"

namespace kvferry::convergence::members {

/// The state of the node's store and of its replication.
struct LocalFacts {
  Stamp incarnation{};
  bool is_store_known = false;  // The first attempt to open it has ended.
  bool is_store_ready = false;
  bool is_volatile = false;
  bool is_versioned = false;  // The node has switched to versioned writes.
  bool has_versions = false;  // It has also been complete, or holds records.
  bool is_solo = false;       // As in NodeState.
  bool is_overdue = false;    // The node has waited long enough for its first answers.
  bool has_records = false;
  Profile profile{};      // Without the fields that this module knows itself.
  bool has_data = false;  // As in HelloTrace.
  Decisions decisions{};
  EarlyCopyStage early_copy = EarlyCopyStage::Done;
};

struct HelloResult {
  const Hello* hello = nullptr;
  bool is_refused = false;  // The peer runs an earlier release.
};

class Host {
 public:
  virtual LocalFacts facts() const = 0;
  /// The nodes that are or were members, sorted by id. Until the first list, it defines them.
  virtual std::vector<RosterEntry> roster() const = 0;
  virtual const RosterEntry* find_in_roster(NodeId id) const = 0;
  /// The latest incarnation of that member of which this node knows.
  virtual Stamp incarnation_of(NodeId id) const = 0;
  /// Whether the member answers in time and has its store, so that it can vote.
  virtual bool is_responsive(NodeId id) const = 0;
  /// Whether any node has announced a pause for a large request.
  virtual bool is_ring_busy() const = 0;
  /// Whether a forced failover has given that datacenter up.
  virtual bool is_abandoned(std::string_view datacenter) const = 0;
  /// Whether all members version their writes, can use their stores and have this node's roster.
  virtual bool do_all_agree() const = 0;
  /// Refuses a change that would lose data or leave no valid ring. The error is for the operator.
  virtual base::Result<void> check(const Change& change) const = 0;
  /// Explains why a further member must wait for the present ones; empty if it need not.
  virtual std::string delay_of_addition(const Change& change) const = 0;
  /// Returns a stamp that exceeds `lower`, all earlier results and all known incarnations.
  virtual Stamp next_stamp(const Stamp& lower) = 0;

  /// `done` runs once, and never before this returns.
  virtual void send(NodeId link, const Hello& hello, base::Callback<void(HelloResult)> done) = 0;
  /// `done` runs once, with null if there is no reply. `to` may be this node.
  virtual void send(NodeId to, const Proposal& proposal,
                    base::Callback<void(ProposalReply*)> done) = 0;
  virtual void reconnect_now(NodeId link) = 0;
  /// Writes Context::state to the store. `done` may be empty, and may run before this returns.
  virtual void save(base::Callback<void(bool)> done) = 0;

  /// The store is older than it claims, so the node must recover.
  virtual void lose_data(std::string_view reason) = 0;
  /// Removes all keys, and forgets the flushes and the failovers. It follows lose_data().
  virtual void empty_store() = 0;

  /// Context::state has a new list.
  virtual void on_list() = 0;
  /// A node has answered that discovery names, while the ring has no list.
  virtual void on_discovered(const RosterEntry& entry) = 0;
  /// Members::is_open() has changed for that member.
  virtual void on_open_changed(NodeId id) = 0;
  /// Calls Members::step() after the delay.
  virtual void wake_after(base::Millis delay) = 0;

 protected:
  ~Host() = default;
};

/// A node as the seeds, a seed provider or gossip names it.
struct Discovered {
  RosterEntry entry{};
  std::string address{};
  bool is_news = false;  // Discovery has named another address since this process started.
};

struct Context {
  Host& host;
  Environment& environment;
  const Settings& settings;
  const RosterEntry own;
  const NodeId self;

  std::string own_address{};                  // As in Hello::address.
  std::map<NodeId, Discovered> discovered{};  // Without this node.
  ListState state{};
  Role role = Role::Member;
  bool is_verifying = true;  // See Members::is_verifying().
  LocalFacts facts{};        // As of the latest event.

  const MemberList& list() const noexcept { return state.list; }
  RingId ring_id() const noexcept { return state.list.version.ring_id; }
  /// An excluded node talks to no member, and serves no request.
  bool is_excluded() const noexcept { return role > Role::Outside; }
  /// Returns an empty address if discovery does not name the node.
  std::string_view discovered_address(NodeId id) const {
    const auto found = discovered.find(id);
    return found == discovered.end() ? std::string_view() : found->second.address;
  }
};

}  // namespace kvferry::convergence::members

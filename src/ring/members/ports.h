// Host is the interface to everything that the membership protocol needs from the rest of the node,
// apart from the Environment. Context is the state that the parts of the protocol share.
//
// Threads: Only the engine's thread uses this code.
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

/// The state of the node's store and of its replication, as the membership protocol needs it.
struct LocalFacts {
  Stamp incarnation{};
  bool is_store_known = false;  // Whether the first attempt to open the store has ended.
  bool is_store_ready = false;
  bool is_volatile = false;
  bool is_versioned = false;  // Whether the node has switched to writes that carry versions.
  /// Whether the node gives its writes versions, and has data. Having data means that it stores the
  /// version of at least one key, or has finished recovering at least one range.
  bool has_versions = false;
  /// Whether the node began to serve as the ring's only member, and has met no other member since.
  bool is_solo = false;
  /// Whether the time has run out for which a starting node waits for its peers' first handshakes.
  bool is_overdue = false;
  /// The settings that the node reports in its handshake messages (Hellos). The fields
  /// `store_held_at` and `lists_receiver` are unset, because the members module fills them in.
  Profile profile{};
  /// Whether the node's store has all the data of at least one range of keys, so that the node
  /// votes on those keys.
  bool has_data = false;
  Decisions decisions{};
  EarlyCopyStage early_copy = EarlyCopyStage::Done;
};

struct HelloResult {
  const Hello* hello = nullptr;
  /// Whether the peer has refused the Hello, which means that it is too old to know that message.
  bool is_refused = false;
};

class Host {
 public:
  virtual LocalFacts facts() const = 0;
  /// Returns the nodes that are or were members, sorted by id. Until the ring has an agreed member
  /// list, this roster defines the members.
  virtual std::vector<RosterEntry> roster() const = 0;
  virtual const RosterEntry* find_in_roster(NodeId id) const = 0;
  /// Returns the latest known incarnation of member `id`. An incarnation is a stamp that a node
  /// renews whenever its store may have lost data.
  virtual Stamp incarnation_of(NodeId id) const = 0;
  /// Whether the member answers in time and can use its store, so that it can vote.
  virtual bool is_responsive(NodeId id) const = 0;
  /// Whether any node has announced that it is busy with a large request, and may respond late.
  virtual bool is_ring_busy() const = 0;
  /// Whether an operator has forced a failover that went ahead without `datacenter`.
  virtual bool is_abandoned(std::string_view datacenter) const = 0;
  /// Whether all members version their writes, can use their stores, and know the same set of
  /// members as this node.
  virtual bool do_all_agree() const = 0;
  /// Returns an error for the operator if `change` would lose data or leave no valid ring.
  virtual base::Result<void> check(const Change& change) const = 0;
  /// Returns why the node that `change` adds must wait for the present members, or an empty string
  /// if the node need not wait.
  virtual std::string delay_of_addition(const Change& change) const = 0;
  /// Returns a timestamp that is later than `lower`, than all earlier results, and than every
  /// member's known incarnation (the timestamp that a node renews after a loss of data).
  virtual Stamp next_stamp(const Stamp& lower) = 0;

  /// Sends a Hello on `link`. `done` runs once, and never before send() returns.
  virtual void send(NodeId link, const Hello& hello, base::Callback<void(HelloResult)> done) = 0;
  /// Sends a Paxos request to `to`, which may be this node. `done` runs once, with null if there is
  /// no reply.
  virtual void send(NodeId to, const Proposal& proposal,
                    base::Callback<void(ProposalReply*)> done) = 0;
  virtual void reconnect_now(NodeId link) = 0;
  /// Writes Context::state to the store. `done` may be empty, and may run before save() returns.
  virtual void save(base::Callback<void(bool)> done) = 0;

  /// Declares the store's data lost, so that the node recovers from the other replicas. It is
  /// called, for example, when the peers show that the store was restored from a snapshot.
  virtual void lose_data(std::string_view reason) = 0;
  /// Removes all keys, and forgets every FLUSHALL, FLUSHDB and datacenter failover that the node
  /// has recorded. lose_data() must be called first.
  virtual void empty_store() = 0;

  /// Called when Context::state has a new member list.
  virtual void on_list() = 0;
  /// Called when a discovered node has answered, while the ring has no agreed member list yet.
  virtual void on_discovered(const RosterEntry& entry) = 0;
  /// Called when the handshake with member `id` has succeeded or no longer holds, which changes the
  /// result of Members::is_open().
  virtual void on_open_changed(NodeId id) = 0;
  /// Calls Members::step() after the delay.
  virtual void wake_after(base::Millis delay) = 0;

 protected:
  ~Host() = default;
};

/// A node as discovery reports it. Discovery means the configured seeds, a seed provider or gossip.
struct Discovered {
  RosterEntry entry{};
  std::string address{};
  /// Whether discovery has changed the address that it reports for the discovered node while this
  /// process was running.
  bool is_news = false;
};

struct Context {
  Host& host;
  Environment& environment;
  const Settings& settings;
  const RosterEntry own;
  const NodeId self;

  /// This node's address as its configuration file gives it, or empty for a wildcard address.
  std::string own_address{};
  /// The nodes that discovery reports, without this node.
  std::map<NodeId, Discovered> discovered{};
  ListState state{};
  Role role = Role::Member;
  /// Whether the node still waits for its peers' first answers, which may show that it must stay
  /// out of the ring.
  bool is_verifying = true;
  LocalFacts facts{};  // The result of Host::facts() at the latest event.

  const MemberList& list() const noexcept { return state.list; }
  RingId ring_id() const noexcept { return state.list.version.ring_id; }
  /// Whether the node is shut out of the ring, because its role is Unconfirmed, Replaced or
  /// Foreign. Such a node exchanges only handshake messages (Hellos) with the members, and refuses
  /// all client requests.
  bool is_excluded() const noexcept { return role > Role::Outside; }
  /// Returns the address that discovery reports for node `id`, or an empty string if there is none.
  std::string_view discovered_address(NodeId id) const {
    const auto found = discovered.find(id);
    return found == discovered.end() ? std::string_view() : found->second.address;
  }
};

}  // namespace kvferry::convergence::members

// Members: the membership protocol of one node. It finds out which process answers at each address,
// admits messages only from the ring's members, and keeps the agreed list of members.
//
//   discovery, commands --> Changes --Paxos--> list --> Directory --> connections
//                              ^                 |                        |
//                              '---- Identity <--'------ Contacts <--Hello'
//
// Before a ring has an agreed list, its members are the nodes of Host::roster().
//
// Threads: Only the engine's thread uses this code.
// Lifetime: The Host, the Environment and the Settings must outlive this object.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "ring/members/notices.h"

namespace kvferry::convergence::members {

class Members {
 public:
  Members(Host& host, Environment& environment, const Settings& settings, const RosterEntry& own);

  /// Passes in the node's present configuration. `discovered` are the other nodes that discovery
  /// reports, and `links` are the connections that the network layer maintains.
  void configure(std::string own_address, std::span<const Destination> discovered,
                 std::span<const Destination> links);
  /// Adopts the ring id and member list that the store has saved; the caller should read list()
  /// afterwards. Returns false if the store belongs to another ring. See
  /// Identity::on_store_opened().
  bool on_store_opened(const NodeState* stored, bool is_own, bool is_intact, bool has_records);
  /// Records the new state of a connection. Returns true if `link` is the regular connection to a
  /// member, and false for an extra connection that serves only for handshakes, which the rest of
  /// the node can ignore.
  bool on_link(NodeId link, LinkState state);
  Hello on_hello(const Hello& request);
  void serve(const Proposal& request, base::Callback<void(ProposalReply*)> respond);
  /// Returns whether `process`, the sender's id in a Status reply, is the process that identified
  /// itself in the handshake on the connection to `member`.
  bool is_open_to(NodeId member, std::uint32_t process) const;
  /// Sends the Hello (the handshake message) to `member` again, because that member seems to have a
  /// different member list.
  void ask_again(NodeId member);
  /// The host must call step() after every change of the node's state, and tick() once in each
  /// status interval.
  void step();
  void tick();

  /// Queues a membership change. An error explains to the operator why the change was refused.
  base::Result<void> request(const Change& change);
  /// Requests that the members add this node to the ring, as `kvferry ring join` does.
  base::Result<void> ask_to_join();
  bool has_requests() const noexcept { return !changes_.requests().empty(); }
  /// Whether a member has recently contacted this node in order to add it to the ring.
  bool is_probed() const { return context_.environment.now() < probed_until_; }
  /// Makes the next step() read the node's state from the Host again and re-evaluate the
  /// membership, even if no other event has occurred.
  void touch();

  const ListState& state() const noexcept { return context_.state; }
  const MemberList& list() const noexcept { return context_.list(); }
  Role role() const noexcept { return context_.role; }
  bool is_excluded() const noexcept { return context_.is_excluded(); }
  /// Whether this node is or was a member, as far as the node knows.
  bool is_listed() const { return !list().exists() || list().find(context_.self) != nullptr; }
  /// Whether the handshake with `member` has succeeded, so that this node may send it other
  /// messages than a Hello.
  bool is_open(NodeId member) const;
  /// Whether `member` is connected, and its handshake is still running or the connection is new, so
  /// that is_open() will probably be true in a moment.
  bool is_opening(NodeId member) const;
  bool admits(const Claim& claim) const { return identity_.admits(claim); }
  /// Whether the node is still waiting for its peers' first answers, which may show that its store
  /// belongs to another ring, or that the node was replaced. Once false, the result stays false.
  bool is_verifying() const noexcept { return context_.is_verifying; }
  /// Whether this node has a ring id, or has reached a node of a ring that has an id.
  bool knows_of_ring_id() const;
  /// Returns the address at which this node reaches `member`, or an empty string if none is known.
  std::string address_of(NodeId member) const;
  /// Returns the client ports that `member` has last announced, even if the member is down.
  ClientPorts client_ports_of(NodeId member) const {
    if (member == context_.self) {
      return context_.settings.client_ports;
    }
    const Contact* const contact = contacts_.find(member);
    return contact != nullptr && contact->is_trusted() && contact->answer() != nullptr
               ? contact->answer()->client_ports
               : ClientPorts{};
  }
  /// Returns the settings that `member` has reported in its handshake, or this node's own settings.
  /// Returns null if the member is not connected and verified, or has sent no Profile.
  const Profile* profile_of(NodeId member) const;
  /// Whether the connection to `member` already goes to the address that address_of() returns.
  bool is_dialing(NodeId member) const;
  /// Returns the connections that the node should maintain. It is null as long as the node takes
  /// its members only from discovery (the seeds, a seed provider or gossip).
  const std::shared_ptr<const Directory>& directory() const noexcept { return directory_; }
  const Notices& notices() const noexcept { return notices_; }
  StoreMarks& marks() noexcept { return marks_; }
  const StoreMarks& marks() const noexcept { return marks_; }
  const Traces& traces() const noexcept { return traces_; }
  /// Records the mark (the timestamp of the latest saved state) that `member` has announced in its
  /// status. The mark later reveals whether the member's store was restored from a snapshot.
  void on_mark(NodeId member, const Mark& mark);
  /// Resolves a conflict between diverged stores in favor of this node: the members whose stores
  /// have diverged from its store discard their data. `kvferry ring force` calls this function.
  void choose_own_history();
  /// Returns how often this process has emptied its store because an operator chose another
  /// member's data.
  std::uint32_t histories_given_up() const noexcept { return histories_given_up_; }

 private:
  void take(const MemberList& list);
  bool is_alias(const ListedMember& listed, const std::string& address) const;
  void step_history();
  void review_traces();
  void note_trace(const Hello& hello);
  void give_up_history(const Hello& chosen);
  void review_aliases();
  void review_contacts();
  void review_memory();
  void merge_discovered();
  void take_request_to_join(const Hello& hello);
  Hello compose() const;
  void address_to(Hello& hello, NodeId receiver, const Hello* theirs) const;
  void ask(NodeId link, Contact& contact, Hello hello);
  void on_answer(NodeId link, std::uint64_t connection, HelloResult result);
  Directory make_directory() const;
  bool needs_verification() const;
  bool is_at_rest() const;
  void log_notices();

  Context context_;
  Contacts contacts_;
  StoreMarks marks_{context_};
  Traces traces_{context_, contacts_, marks_};
  Identity identity_{context_, contacts_, traces_};
  Changes changes_;
  Notices notices_{context_, contacts_, identity_, changes_, traces_};
  /// The members that this node reaches at an address from discovery that differs from their
  /// address in the member list, as behind NAT.
  std::set<NodeId> aliases_;
  std::shared_ptr<const Directory> directory_;
  std::optional<base::SteadyTime> asks_to_join_until_;
  base::SteadyTime probed_until_{};
  /// Set if an operator has resolved a conflict between diverged stores in favor of another member.
  /// It holds that member's Hello, and this node must discard its own data.
  std::optional<Hello> chosen_;
  /// The texts of the operator notices that the last tick() found.
  std::set<std::string> noticed_;
  std::set<std::string> logged_;  // The texts in `noticed_` that have already been logged.
  std::uint32_t histories_given_up_ = 0;
  bool is_at_rest_ = false;  // Whether step() has nothing to do until the next event.
};

}  // namespace kvferry::convergence::members

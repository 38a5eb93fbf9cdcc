// Members: the membership protocol of one node. It finds out who answers at each address, lets only
// the ring's members through, and keeps the list of members.
//
//   discovery, commands --> Changes --Paxos--> list --> Directory --> connections
//                              ^                 |                        |
//                              '---- Identity <--'------ Contacts <--Hello'
//
// Before a ring has a list, its members are those of Host::roster().
//
// Threads: that of the engine.
// Lifetime: The Host, the Environment and the Settings must outlive it.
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

  /// `discovered` are the other nodes that discovery names, and `links` the network's connections.
  void configure(std::string own_address, std::span<const Destination> discovered,
                 std::span<const Destination> links);
  /// As Identity::on_store_opened(). The caller reads list() afterwards.
  bool on_store_opened(const NodeState* stored, bool is_own, bool is_intact, bool has_records);
  /// Returns whether the link is one to a member. Otherwise it concerns no other part of the node.
  bool on_link(NodeId link, LinkState state);
  Hello on_hello(const Hello& request);
  void serve(const Proposal& request, base::Callback<void(ProposalReply*)> respond);
  /// An earlier release sends no Hello, so its first Status reply tells which process it is.
  /// Returns whether the reply is from the process that the link is open to.
  bool on_status_reply(NodeId member, std::uint32_t process);
  /// Repeats the Hello, because the member seems to have another list.
  void ask_again(NodeId member);
  /// It runs after every change of the node, and tick() once in each status interval.
  void step();
  void tick();

  /// The error explains to the operator why the change was refused.
  base::Result<void> request(const Change& change);
  /// Asks the members to make this node one of them.
  base::Result<void> ask_to_join();
  bool has_requests() const noexcept { return !changes_.requests().empty(); }
  /// Whether a member has lately called this node in order to add it.
  bool is_probed() const { return context_.environment.now() < probed_until_; }
  /// Makes the next step() look at everything again, such as the LocalFacts.
  void touch();

  const ListState& state() const noexcept { return context_.state; }
  const MemberList& list() const noexcept { return context_.list(); }
  Role role() const noexcept { return context_.role; }
  bool is_excluded() const noexcept { return context_.is_excluded(); }
  /// Whether this node is or was a member, as far as it knows.
  bool is_listed() const { return !list().exists() || list().find(context_.self) != nullptr; }
  /// Whether this node may send the member other messages than a Hello.
  bool is_open(NodeId member) const;
  /// Whether the member is connected, and will probably be open in a moment.
  bool is_opening(NodeId member) const;
  bool has_answered_hello(NodeId member) const;
  bool admits(const Claim& claim) const { return identity_.admits(claim); }
  /// Whether the first answers may still show that the node is foreign or replaced. Once false, it
  /// stays so.
  bool is_verifying() const noexcept { return context_.is_verifying; }
  /// Whether an empty node has reached a ring that has an id.
  bool knows_of_ring_id() const;
  /// The address at which this node reaches the member; empty if it has none.
  std::string address_of(NodeId member) const;
  /// Returns what the member has last announced, also if it is down.
  ClientPorts client_ports_of(NodeId member) const {
    if (member == context_.self) {
      return context_.settings.client_ports;
    }
    const Contact* const contact = contacts_.find(member);
    return contact != nullptr && contact->is_trusted() && contact->answer() != nullptr
               ? contact->answer()->client_ports
               : ClientPorts{};
  }
  /// Returns this node's own profile, or that of an open member that has sent one, or else null.
  const Profile* profile_of(NodeId member) const;
  /// Whether the member's connection goes to that address already.
  bool is_dialing(NodeId member) const;
  /// Returns null while discovery alone names the members.
  const std::shared_ptr<const Directory>& directory() const noexcept { return directory_; }
  const Notices& notices() const noexcept { return notices_; }
  StoreMarks& marks() noexcept { return marks_; }
  const StoreMarks& marks() const noexcept { return marks_; }
  const Traces& traces() const noexcept { return traces_; }
  /// Records the mark that a member has announced in its status.
  void on_mark(NodeId member, const Mark& mark);
  /// Makes the members whose stores have another history take this node's.
  void choose_own_history();
  /// Counts how often an operator's choice has made this process empty its store.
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
  /// The members that this node reaches at discovery's address, which is not the listed one.
  std::set<NodeId> aliases_;
  std::shared_ptr<const Directory> directory_;
  std::optional<base::SteadyTime> asks_to_join_until_;
  base::SteadyTime probed_until_{};
  std::optional<Hello> chosen_;    // From a member to whose history this node must yield.
  std::set<std::string> noticed_;  // The texts of the last tick(),
  std::set<std::string> logged_;   // and those of them that are in the log.
  std::uint32_t histories_given_up_ = 0;
  bool is_at_rest_ = false;  // step() has nothing to do until the next event.
};

}  // namespace kvferry::convergence::members

// PaxosRig: the acceptors and proposers of a ring's members, on a network that the test controls.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "ring/members/paxos.h"
#include "tests/unit/ring/members/fake_host.h"
#include "tests/unit/ring/members/lists.h"

namespace kvferry::convergence::members::test {

struct Voter {
  Voter(char rack, const MemberList& list)
      : host(static_cast<std::uint32_t>(rack)),
        context{.host = host,
                .environment = host,
                .settings = settings,
                .own = entry(rack),
                .self = id(rack)} {
    host.entries = list.entries();
    context.facts = host.local;
    context.state = {.list = list, .remembers_votes = true};
  }

  /// Forgets the promise, and keeps the stored state.
  void restart() { acceptor = std::make_unique<Acceptor>(context); }
  void lose_store() {
    context.state = {.list = context.state.list};
    restart();
  }

  FakeHost host;
  Settings settings;
  Context context;
  std::unique_ptr<Acceptor> acceptor = std::make_unique<Acceptor>(context);
  Proposer proposer{context};
};

class PaxosRig {
 public:
  explicit PaxosRig(std::string_view racks) : PaxosRig(racks, list_of(racks)) {}
  PaxosRig(std::string_view racks, const MemberList& list) {
    for (const char rack : racks) {
      voters_.try_emplace(id(rack), rack, list);
    }
  }

  Voter& voter(char rack) { return voters_.at(id(rack)); }
  /// Turns the members into a ring that has only a roster, and has yet to decide its first list.
  void forget_list() {
    for (auto& [node, each] : voters_) {
      each.context.state.list = {};
    }
  }

  /// Asks one acceptor for a promise, or with a list to accept it. Returns nothing if it abstains.
  std::optional<ProposalReply> ask(char rack, std::int64_t ballot, const MemberList& list = {}) {
    const ListVersion base = voter(rack).context.list().version;
    return deliver(id(rack), {.base = base, .ballot = Stamp::at(ballot), .list = list});
  }
  /// Leaves the acceptors as a proposer does that stops after they have accepted its list.
  void accept(std::string_view racks, std::int64_t ballot, const MemberList& list) {
    for (const char rack : racks) {
      ask(rack, ballot);
      ask(rack, ballot, list);
    }
  }
  std::optional<ProposalReply> deliver(NodeId to, const Proposal& proposal) {
    std::optional<ProposalReply> result;
    voters_.at(to).acceptor->serve(proposal, [&result](ProposalReply* reply) {
      result = reply == nullptr ? std::nullopt : std::optional(*reply);
    });
    voters_.at(to).host.finish_saves();
    return result;
  }

  /// Runs one attempt with the ballot kProposerBallot, and returns the list that it has decided.
  std::optional<MemberList> propose(char rack, const MemberList& list) {
    FakeHost& host = voter(rack).host;
    host.next_stamp(Stamp::at(kProposerBallot));
    std::optional<MemberList> result;
    voter(rack).proposer.propose(list, [&result](const MemberList* decided) {
      result = decided == nullptr ? std::nullopt : std::optional(*decided);
    });
    while (!host.proposals.empty()) {
      for (FakeHost::SentProposal& sent : std::exchange(host.proposals, {})) {
        const bool is_lost = drops && drops(sent.to, sent.proposal);
        std::optional<ProposalReply> reply =
            is_lost ? std::nullopt : deliver(sent.to, sent.proposal);
        sent.done(reply ? &*reply : nullptr);
      }
    }
    return result;
  }
  void isolate(std::string_view racks) {
    drops = [racks](NodeId to, const Proposal& /*proposal*/) {
      return std::ranges::find(racks, to, id) != racks.end();
    };
  }

  static constexpr std::int64_t kProposerBallot = 100;
  std::function<bool(NodeId to, const Proposal&)> drops;

 private:
  std::map<NodeId, Voter> voters_;
};

}  // namespace kvferry::convergence::members::test

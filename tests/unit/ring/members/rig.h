// Rig: the membership protocol of the node 'a', among processes that the test plays.
//
// A process is the Hello that answers at an address. The rig connects to the addresses that the
// node wants, answers its hellos, and lets every responsive member grant its proposals.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "ring/members/members.h"
#include "tests/unit/ring/members/fake_host.h"
#include "tests/unit/ring/members/lists.h"

namespace kvferry::convergence::members::test {

inline constexpr std::uint32_t kOwnProcess = 1;
/// No process of the rig has this number, unless a test gives it to one.
inline constexpr std::uint32_t kOtherProcess = 999;

/// Returns the hello of a member of `list` that runs at its first address, and admits this node.
/// Without a list, it is that of an empty node.
inline Hello hello_of(char rack, const MemberList& list = {}) {
  const std::string address(1, rack);
  return {.clock = {.time = 1, .origin = static_cast<std::uint32_t>(rack)},
          .entry = entry(rack),
          .address = address,
          .list = list,
          .held_address = list.find(id(rack)) == nullptr ? "" : address,
          .receiver = id('a'),
          .admits = true};
}

/// Returns the same hello from another process.
inline Hello restarted(Hello hello) {
  hello.clock.origin = kOtherProcess;
  return hello;
}

/// Returns the hello of an empty process that has learned `list`, and is ready to become a member.
inline Hello newcomer(char rack, const MemberList& list) {
  Hello hello = restarted(hello_of(rack, list));
  hello.held_address.clear();
  hello.role = list.find_present(id(rack)) == nullptr ? Role::Outside : Role::Unconfirmed;
  hello.can_join = true;
  return hello;
}

/// Returns what the node has stored as a member of `list`. Without a list, its ring has no id.
inline NodeState store_of(const MemberList& list = {}) {
  return {
      .phase = Phase::Enforced,
      .incarnation = Stamp::at(1),
      .members = {.list = list, .held_address = list.exists() ? "a" : "", .remembers_votes = true}};
}

class Rig {
 public:
  /// The seeds name the nodes `racks` at their first addresses. The store has yet to open.
  explicit Rig(std::string_view racks) {
    for (const char rack : racks) {
      seeds[rack] = std::string(1, rack);
    }
    host.entries = list_of(std::string(racks) + 'a').entries();
  }
  /// The node is a member of `list`, and all other present members run.
  explicit Rig(const MemberList& list) {
    for (const ListedMember& member : list.members) {
      const char rack = member.entry.rack.front();
      if (rack != 'a' && !member.has_left()) {
        seeds[rack] = member.address;
        start(member.address, hello_of(rack, list));
      }
    }
    open(store_of(list));
  }

  /// Opens a store that has versioned keys, and returns whether the node may use it.
  bool open(const NodeState& stored, bool is_intact = true) {
    const bool is_usable = node.on_store_opened(&stored, true, is_intact, true);
    if (is_usable) {
      host.local.is_versioned = host.local.has_versions = true;
      host.local.incarnation = stored.incarnation;
    }
    run();
    return is_usable;
  }
  void open_empty() {
    node.on_store_opened(nullptr, true, false, false);
    run();
  }

  /// Replaces the process at the address. One without a hello refuses the handshake.
  void start(const std::string& address, std::optional<Hello> hello) {
    processes_[address] = std::move(hello);
    std::erase_if(links_, [&](const auto& one) { return one.second.address == address; });
  }
  void stop(char rack) {
    processes_.erase(std::string(1, rack));
    host.silent.insert(id(rack));
    run();
  }
  /// Hands the node a request from a process that has reached it at `address`.
  Hello call(Hello request, const std::string& address = "a") {
    request.dialed = address;
    return node.on_hello(request);
  }

  /// Lets time pass, in steps of 100 milliseconds.
  void run(int duration_ms = 1'000) {
    for (int elapsed_ms = 0; elapsed_ms < duration_ms; elapsed_ms += 100) {
      host.time += base::Millis(100);
      follow_list();
      connect();
      node.step();
      answer_hellos();
      grant_proposals();
    }
  }

  /// Returns the listed address of a present member, or an empty one.
  std::string address_of(char rack) const {
    const ListedMember* const listed = node.list().find_present(id(rack));
    return listed == nullptr ? "" : listed->address;
  }

  FakeHost host{kOwnProcess};
  Settings settings;
  Members node{host, host, settings, entry('a')};
  std::map<char, std::string> seeds;
  std::string slow_address;  // The hellos that go there wait in the host.
  bool holds_proposals = false;

 private:
  struct Link {
    std::string address;
    LinkState state = LinkState::Untried;
  };

  void follow_list() {
    if (node.list().exists()) {
      host.entries = node.list().entries();
    }
  }

  void connect() {
    std::vector<Destination> discovered;
    discovered.reserve(seeds.size());
    for (const auto& [rack, address] : seeds) {
      discovered.push_back({id(rack), entry(rack), address});
    }
    std::vector<Destination> wanted = discovered;
    if (const auto& directory = node.directory()) {
      wanted = directory->members;
      wanted.insert(wanted.end(), directory->probes.begin(), directory->probes.end());
    }
    node.configure("a", discovered, wanted);
    std::map<NodeId, Link> before = std::exchange(links_, {});
    for (const Destination& to : wanted) {
      const LinkState state = processes_.contains(to.address) ? LinkState::Up : LinkState::Refused;
      links_[to.link] = {to.address, state};
      if (before[to.link].address != to.address || before[to.link].state != state) {
        node.on_link(to.link, state);
      }
    }
  }

  void answer_hellos() {
    for (FakeHost::SentHello& sent : std::exchange(host.hellos, {})) {
      const auto link = links_.find(sent.link);
      if (link == links_.end() || link->second.state != LinkState::Up) {
        sent.done({});
      } else if (link->second.address == slow_address) {
        host.hellos.push_back(std::move(sent));
      } else {
        const std::optional<Hello>& hello = processes_.at(link->second.address);
        sent.done({.hello = hello ? &*hello : nullptr, .is_refused = !hello});
      }
    }
  }

  void grant_proposals() {
    if (holds_proposals) {
      return;
    }
    for (FakeHost::SentProposal& sent : std::exchange(host.proposals, {})) {
      if (sent.to == id('a')) {
        node.serve(sent.proposal, std::move(sent.done));
        host.finish_saves();
      } else {
        ProposalReply grant{.is_granted = true, .remembers_votes = true};
        sent.done(&grant);
      }
    }
  }

  std::map<std::string, std::optional<Hello>> processes_;  // By address.
  std::map<NodeId, Link> links_;
};

}  // namespace kvferry::convergence::members::test

// Contacts: the node's outgoing connections, and what the process at each address has answered.
// It also remembers the latest callers that are not members, and the addresses that they dialed.
//
// A node believes a Hello only if it is a reply on its own connection, or comes from the process
// that has replied there.
//
// Threads: that of the engine.
// Lifetime: Returned pointers are valid until follow().
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "core/base/clock.h"
#include "ring/members/messages.h"
#include "ring/model/directory.h"

namespace kvferry::convergence::members {

/// The node keeps this many refused callers, and this many addresses at which it was reached.
inline constexpr std::size_t kCallersMax = 16;

/// Names the connection to an address that is not, or not yet, the one in use for that node.
NodeId probe_link(NodeId node, std::string_view address);

struct Contact {
  NodeId node = 0;  // The node that should be at the address.
  std::string address{};
  LinkState link = LinkState::Untried;
  base::SteadyTime connected_at{};
  std::uint64_t connection = 0;  // Changes with `link`, so that a late reply is recognized.

  std::optional<Hello> answer{};  // The latest, also from an earlier connection.
  MemberList offered{};           // The list in its latest reply that had one.
  std::uint32_t process = 0;      // That of `answer`, or of an earlier release's Status.
  bool is_answered = false;       // On the present connection.
  bool is_earlier_release = false;

  bool is_asking = false;
  bool must_ask = false;
  std::uint64_t told = 0;   // A hash of the last request.
  bool is_trusted = false;  // The process is that member, as of its last answer.
  bool is_open = false;     // In addition it is connected, and admits this node.

  /// Returns null unless the process on the present connection has answered under the right name.
  const Hello* present_answer() const {
    return is_answered && answer && id_of(answer->entry) == node ? &*answer : nullptr;
  }
  /// Whether the first attempt to get an answer is still under way.
  bool is_pending() const noexcept {
    return link == LinkState::Untried || (link == LinkState::Up && !is_answered);
  }
};

struct Caller {
  Hello hello{};
  base::SteadyTime heard_at{};
};

class Contacts {
 public:
  /// Takes the connections that the network maintains now.
  void follow(std::span<const Destination> links);
  /// Returns false for an unknown link.
  bool on_link(NodeId link, LinkState state, base::SteadyTime now);
  void on_reply(Contact& contact, const Hello& hello);
  /// Returns whether the request came from a process that has answered on some connection.
  bool on_request(const Hello& hello, base::SteadyTime now);
  void note_dialed(const std::string& address);
  void forget_callers_before(base::SteadyTime time);

  std::map<NodeId, Contact>& all() noexcept { return contacts_; }
  const std::map<NodeId, Contact>& all() const noexcept { return contacts_; }
  Contact* find(NodeId link);
  const Contact* find(NodeId link) const;
  /// Returns the member's connection or the probe, whichever goes to that address, or null.
  const Contact* find_at(NodeId node, std::string_view address) const;
  const std::deque<Caller>& callers() const noexcept { return callers_; }
  /// The addresses at which other nodes have reached this process under its name, oldest first.
  const std::deque<std::string>& dialed() const noexcept { return dialed_; }
  bool was_dialed_at(std::string_view address) const;

 private:
  std::map<NodeId, Contact> contacts_;  // By link.
  std::deque<Caller> callers_;
  std::deque<std::string> dialed_;
  std::uint64_t connections_ = 0;
};

}  // namespace kvferry::convergence::members

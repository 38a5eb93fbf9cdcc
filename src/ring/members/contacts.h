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
#include <utility>

#include "core/base/clock.h"
#include "ring/members/messages.h"
#include "ring/model/directory.h"

namespace kvferry::convergence::members {

/// The node keeps this many refused callers, and this many addresses at which it was reached.
inline constexpr std::size_t kCallersMax = 16;

/// Names the connection to an address that is not, or not yet, the one in use for that node.
NodeId probe_link(NodeId node, std::string_view address);

/// One outgoing connection, and the process at its address.
///
///   Down --link is up--> Connected --reply or refusal--> Answered <--update_stage()--> Open
///
/// Every change of the link returns to Down or Connected. What the process has answered, and
/// whether it was trusted, outlasts that, so that the node still knows an unreachable member.
class Contact {
 public:
  /// `answer` is what the process at this address has answered on another link, or null.
  Contact(NodeId expected_node, std::string dialed_address, std::uint64_t connection,
          const Hello* answer)
      : node(expected_node), address(std::move(dialed_address)), connection_(connection) {
    if (answer != nullptr) {
      answer_ = *answer;
    }
  }

  void on_link(LinkState state, std::uint64_t connection, base::SteadyTime now);

  /// Whether a Hello can be sent now. One is outstanding at most, and an earlier release gets none.
  bool can_ask() const noexcept;
  /// Returns false if the last Hello had the same hash. Otherwise the caller must send this one.
  bool begin_hello(std::uint64_t hash);
  /// Makes the next Hello go out even if it has no news.
  void repeat_hello() noexcept { told_.reset(); }
  void on_hello_answered(const Hello& reply);
  /// Only an earlier release refuses a Hello.
  void on_hello_refused();
  void on_hello_lost() noexcept { is_asking_ = false; }
  /// A node that offers only an earlier protocol sends no Hello, and takes every peer for its like.
  void skip_hello();
  /// Returns false, and takes nothing, unless the request is from the process that has answered.
  bool on_request(const Hello& request);
  /// Returns whether a Status reply is from the process that the contact is open to.
  bool on_status_reply(std::uint32_t process);

  /// Drops offered(), which the node must not take even after the process has gone.
  void forget_offer() { offered_ = {}; }
  /// Records whether the process is the member. The stage follows only with update_stage().
  void set_trusted(bool is_trusted) noexcept { is_trusted_ = is_trusted; }
  /// Moves between Answered and Open, and returns whether the stage has changed.
  bool update_stage();

  LinkState link() const noexcept { return link_; }
  base::SteadyTime connected_at() const noexcept { return connected_at_; }
  /// The number changes with the link's state, so that a late reply is recognized.
  std::uint64_t connection() const noexcept { return connection_; }
  /// Whether the process has answered or refused a Hello on the present connection.
  bool is_answered() const noexcept { return stage_ >= Stage::Answered; }
  /// Whether the process is also the member, and admits this node.
  bool is_open() const noexcept { return stage_ == Stage::Open; }
  /// Whether the first attempt to get an answer is still under way.
  bool is_pending() const noexcept {
    return link_ == LinkState::Untried || stage_ == Stage::Connected;
  }
  bool is_trusted() const noexcept { return is_trusted_; }
  bool is_earlier_release() const noexcept { return is_earlier_release_; }

  /// Returns the latest Hello of the process, which may be from an earlier connection, or null.
  const Hello* answer() const noexcept { return answer_ ? &*answer_ : nullptr; }
  /// Returns null unless the process on the present connection has answered under the right name.
  const Hello* present_answer() const {
    return is_answered() && answer_ && answer_id_ == node ? &*answer_ : nullptr;
  }
  /// Returns the list in the latest reply of the process that had one.
  const MemberList& offered() const noexcept { return offered_; }
  /// Returns the process of answer(), or that of an earlier release's Status.
  std::uint32_t process() const noexcept { return process_; }

  const NodeId node;  // The node that should be at the address.
  const std::string address;

 private:
  enum class Stage : std::uint8_t { Down, Connected, Answered, Open };

  void keep(const Hello& hello);
  void drop_withdrawn_offer();

  Stage stage_ = Stage::Down;
  LinkState link_ = LinkState::Untried;
  base::SteadyTime connected_at_{};
  std::uint64_t connection_;
  std::optional<std::uint64_t> told_;  // A hash of the last request, unless that must be repeated.
  bool is_asking_ = false;

  std::optional<Hello> answer_;
  NodeId answer_id_ = 0;  // That of its entry. Every step asks for it, and hashing it is slow.
  MemberList offered_;
  std::uint32_t process_ = 0;
  bool is_earlier_release_ = false;
  bool is_trusted_ = false;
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
  /// Whether the process has called this node while it had neither a ring id nor versions.
  bool has_called_empty(std::uint32_t process) const;
  /// The addresses at which other nodes have reached this process under its name, oldest first.
  const std::deque<std::string>& dialed() const noexcept { return dialed_; }
  bool was_dialed_at(std::string_view address) const;

 private:
  std::map<NodeId, Contact> contacts_;  // By link.
  std::deque<Caller> callers_;
  std::deque<std::uint32_t> empty_callers_;
  std::deque<std::string> dialed_;
  std::uint64_t connections_ = 0;
};

}  // namespace kvferry::convergence::members

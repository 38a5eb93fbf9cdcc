// Contacts: the node's outgoing connections, and what the process at each address has answered.
// Contacts also remembers the latest callers that are not members, and the addresses at which peers
// have reached this node.
//
// A node believes a Hello (the handshake message) only if the Hello is a reply on the node's own
// outgoing connection, or comes from the process that has replied on that connection.
//
// Threads: Only the engine's thread uses this code.
// Lifetime: Returned pointers are valid until the next call of Contacts::follow().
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

/// The node remembers at most this many unrecognized callers, and at most this many addresses at
/// which peers have reached it.
inline constexpr std::size_t kCallersMax = 16;

/// Describes a peer that refuses a Hello, or whose status does not offer peer protocol 7.
inline constexpr std::string_view kOutdatedText = "runs a release before 0.8.0; upgrade it";

/// Returns the link id for a probe. A probe is an extra connection to an address that is not, or
/// not yet, the address in use for `node`.
NodeId probe_link(NodeId node, std::string_view address);

/// One outgoing connection, and what is known about the process at its address. The stages are:
///
///   Down --link is up--> Connected --reply or refusal--> Answered <--update_stage()--> Open
///
/// Every change of the link's state returns the contact to Down or Connected. The process's last
/// answer, and whether the process was trusted, survive such a change, so that the node can still
/// recognize a member that it cannot reach.
class Contact {
 public:
  /// `answer` is the Hello that the process at this address has sent on another connection, or
  /// null.
  Contact(NodeId expected_node, std::string dialed_address, std::uint64_t connection,
          const Hello* answer)
      : node(expected_node), address(std::move(dialed_address)), connection_(connection) {
    if (answer != nullptr) {
      answer_ = *answer;
    }
  }

  void on_link(LinkState state, std::uint64_t connection, base::SteadyTime now);

  /// Whether a Hello (the handshake message) can be sent now. At most one Hello is outstanding.
  bool can_ask() const noexcept { return stage_ != Stage::Down && !is_asking_; }
  /// Returns false if the last Hello that was sent had the same `hash`, so that nothing needs to be
  /// sent. After a result of true, the caller must send the new Hello.
  bool begin_hello(std::uint64_t hash);
  /// Makes the next Hello go out even if its content has not changed.
  void repeat_hello() noexcept { told_.reset(); }
  void on_hello_answered(const Hello& reply);
  /// Records that the peer has refused the Hello. The contact then stays closed.
  void on_hello_refused();
  void on_hello_lost() noexcept { is_asking_ = false; }
  /// Stores an incoming Hello as the peer's latest state. Returns false, and stores nothing, unless
  /// the Hello is from the same process that has answered on this outgoing connection.
  bool on_request(const Hello& request);
  /// Returns whether the handshake on this connection has succeeded, and `process`, the process id
  /// in a Status reply, is that of the process that the handshake has verified.
  bool is_open_to(std::uint32_t process) const noexcept { return is_open() && process_ == process; }

  /// Discards the list of the ring's members that the peer has offered in its Hello. An offer
  /// otherwise outlasts the peer's process, so this node could still adopt the list later.
  void forget_offer() { offered_ = {}; }
  /// Records whether the answering process is the expected member. The contact's stage changes only
  /// at the next update_stage().
  void set_trusted(bool is_trusted) noexcept { is_trusted_ = is_trusted; }
  /// Sets the stage to Open, which allows all messages, if this node trusts the peer and the peer
  /// admits this node. Otherwise it sets an open contact back to Answered, which allows only
  /// handshakes. Returns whether the stage has changed.
  bool update_stage();

  LinkState link() const noexcept { return link_; }
  base::SteadyTime connected_at() const noexcept { return connected_at_; }
  /// Returns a number that changes with each change of the link's state, so that a late reply from
  /// an earlier connection can be recognized.
  std::uint64_t connection() const noexcept { return connection_; }
  /// Whether the peer has answered or refused a Hello on the present connection.
  bool is_answered() const noexcept { return stage_ >= Stage::Answered; }
  /// Whether the peer has answered on the present connection, is the expected member, and admits
  /// this node. Only then may the node send other messages than a Hello.
  bool is_open() const noexcept { return stage_ == Stage::Open; }
  /// Whether the first attempt to connect, or the handshake on a new connection, is still under
  /// way.
  bool is_pending() const noexcept {
    return link_ == LinkState::Untried || stage_ == Stage::Connected;
  }
  bool is_trusted() const noexcept { return is_trusted_; }
  bool has_refused() const noexcept { return is_answered() && !answer_; }

  /// Returns the peer's latest Hello, which may be from an earlier connection, or null.
  const Hello* answer() const noexcept { return answer_ ? &*answer_ : nullptr; }
  /// Returns the peer's latest Hello, or null unless the peer has answered on the present
  /// connection under the expected node name.
  const Hello* present_answer() const {
    return is_answered() && answer_ && answer_id_ == node ? &*answer_ : nullptr;
  }
  /// Returns the member list from the peer's latest reply that contained a list.
  const MemberList& offered() const noexcept { return offered_; }
  /// Returns the id of the peer's process, which comes from its Hello.
  std::uint32_t process() const noexcept { return process_; }

  const NodeId node;  // The node that is expected at `address`.
  const std::string address;

 private:
  enum class Stage : std::uint8_t { Down, Connected, Answered, Open };

  void keep(const Hello& hello);
  void drop_withdrawn_offer();

  Stage stage_ = Stage::Down;
  LinkState link_ = LinkState::Untried;
  base::SteadyTime connected_at_{};
  std::uint64_t connection_;
  /// A hash of the last Hello that was sent, or empty if the Hello must be sent again.
  std::optional<std::uint64_t> told_;
  bool is_asking_ = false;

  std::optional<Hello> answer_;
  /// The cached id_of(answer_->entry). Every step needs this id, and computing it is slow.
  NodeId answer_id_ = 0;
  MemberList offered_;
  std::uint32_t process_ = 0;
  bool is_trusted_ = false;
};

struct Caller {
  Hello hello{};
  base::SteadyTime heard_at{};
};

class Contacts {
 public:
  /// Makes the contacts match `links`, the connections that the network layer now maintains.
  void follow(std::span<const Destination> links);
  /// Records the new state of a connection. Returns false if `link` is unknown.
  bool on_link(NodeId link, LinkState state, base::SteadyTime now);
  void on_reply(Contact& contact, const Hello& hello);
  /// Records an incoming Hello. Returns whether the Hello is from a process that has answered on
  /// one of this node's outgoing connections.
  bool on_request(const Hello& hello, base::SteadyTime now);
  void note_dialed(const std::string& address);
  void forget_callers_before(base::SteadyTime time);

  std::map<NodeId, Contact>& all() noexcept { return contacts_; }
  const std::map<NodeId, Contact>& all() const noexcept { return contacts_; }
  Contact* find(NodeId link);
  const Contact* find(NodeId link) const;
  /// Returns the contact that connects to `node` at `address`, or null. The contact may be the
  /// member's regular connection or a probe (an extra connection to a candidate address).
  const Contact* find_at(NodeId node, std::string_view address) const;
  const std::deque<Caller>& callers() const noexcept { return callers_; }
  /// Whether `process` has sent this node a Hello while that process had neither a ring id nor
  /// versioned data.
  bool has_called_empty(std::uint32_t process) const;
  /// Returns the addresses at which other nodes have reached this process under its node name,
  /// oldest first.
  const std::deque<std::string>& dialed() const noexcept { return dialed_; }
  bool was_dialed_at(std::string_view address) const;

 private:
  std::map<NodeId, Contact> contacts_;  // The map's key is the link id.
  std::deque<Caller> callers_;
  std::deque<std::uint32_t> empty_callers_;
  std::deque<std::string> dialed_;
  std::uint64_t connections_ = 0;
};

}  // namespace kvferry::convergence::members

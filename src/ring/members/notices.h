// Notices: the messages for operators about hosts that are not, or not yet, the members that they
// should be. Each message names the host and the remedy.
//
// Threads: Only the engine's thread uses this code.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ring/members/changes.h"
#include "ring/members/identity.h"
#include "ring/model/report.h"

namespace kvferry::convergence::members {

class Notices {
 public:
  /// All arguments must outlive the Notices object.
  Notices(const Context& context, const Contacts& contacts, const Identity& identity,
          const Changes& changes, const Traces& traces) noexcept
      : context_(context),
        contacts_(contacts),
        identity_(identity),
        changes_(changes),
        traces_(traces) {}

  std::vector<Notice> all() const;
  /// Returns why this node, or a member that it reaches, cannot take part in the ring. The result
  /// is empty if all can take part.
  Obstacle obstacle() const;
  /// For a member that is not taking part, returns what answers at its address: a node with another
  /// ring's store (Foreign), a node of another ring (Stranger), or a node with another name
  /// (Mismatched). In any other case it returns Down.
  Condition condition_at(NodeId member) const;
  /// Returns a member that this node's seeds omit, or list with an outdated address, or null.
  const ListedMember* find_stale_seed() const;

 private:
  /// Returns the fault of TLS that this node has with several nodes, if no node has answered it.
  std::optional<LinkState> find_own_tls_fault() const;
  std::optional<Notice> about_self() const;
  std::optional<Notice> about(const Contact& contact) const;
  std::string advise_outsider() const;
  std::optional<Notice> about(const Hello& caller) const;
  void add_proposals(std::vector<Notice>& notices) const;
  void add_stale_seeds(std::vector<Notice>& notices) const;

  const Context& context_;
  const Contacts& contacts_;
  const Identity& identity_;
  const Changes& changes_;
  const Traces& traces_;
};

}  // namespace kvferry::convergence::members

// GroupSource: the layout of configured groups, each a primary with its replicas.
//
// With `role_source: probe`, each refresh asks every server for its role. The primary in use stays
// until it reports that it is a replica, or does not answer while another server is a primary.
//
// A server that restarts comes back as a primary, and may be empty. A member is therefore stale
// once it has been replaced as the primary, or has claimed that role beside a healthy primary
// without a visible promotion. It stays so until it is seen as a replica. A stale member never
// replaces a silent primary. It is elected only as the sole claimant, after the primary in use has
// become a replica or has left the configuration.
//
// A member's address may be a load balancer's, which leaves open connections with a demoted
// primary. A new connection therefore asks the replicas of a group that has no primary, and the
// primary after a request has found the layout outdated.
//
// Threads: control.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/net/address.h"
#include "core/net/timer.h"
#include "proxy/topology/layout.h"
#include "proxy/topology/node_connection.h"
#include "proxy/topology/refresh_schedule.h"
#include "proxy/topology/role_replies.h"
#include "proxy/topology/source.h"

namespace kvferry::topology {

class GroupSource final : public Source {
 public:
  explicit GroupSource(SourceContext context);

  void start() override { schedule_.start(); }
  void refresh() override;
  void on_server_failed(const placement::ServerOptions& /*server*/) override {
    schedule_.request();
  }
  SourceMemory memory() const override;

 private:
  struct Member {
    std::unique_ptr<NodeConnection> connection;
    bool was_asked = false;
    std::optional<Role> role;   // From its last answer.
    std::string problem;        // Why it has no role.
    net::Address address;       // Of its last answer.
    bool was_promoted = false;  // It has turned from replica to primary on one connection.
    bool is_stale = false;
  };
  struct Group {
    std::vector<Member> members;
    std::optional<std::size_t> primary;
    net::Address primary_address;  // Where the primary has last confirmed its role.
  };

  void begin_round();
  void ask_role(Member& member, bool needs_new_connection);
  void on_role(Member& member, bool is_same_connection, const NodeConnection::Answer& answer);
  void end_round();
  static void elect(Group& group);
  /// Returns what is wrong with the roles, or an empty text.
  static std::string problem_of(const Group& group);
  Layout layout() const;

  SourceContext context_;
  RefreshSchedule schedule_;
  net::Timer slow_timer_;
  std::vector<Group> groups_;  // As in TopologyOptions::groups.
  std::optional<Layout> reported_;
  bool doubts_primaries_ = false;  // refresh() was called since the last round began.
};

}  // namespace kvferry::topology

// GroupSource: the layout of configured groups, each a primary with its replicas.
//
// With `role_source: probe`, each refresh asks every server for its role. The primary in use stays
// until it reports that it is a replica, or does not answer while another server is a primary.
//
// Threads: control.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "net/timer.h"
#include "topology/layout.h"
#include "topology/node_connection.h"
#include "topology/refresh_schedule.h"
#include "topology/role_replies.h"
#include "topology/source.h"

namespace kvferry::topology {

class GroupSource final : public Source {
 public:
  explicit GroupSource(SourceContext context);

  void start() override { schedule_.start(); }
  void refresh() override { schedule_.request(); }

 private:
  struct Member {
    std::unique_ptr<NodeConnection> connection;
    bool was_asked = false;
    std::optional<Role> role;  // From its last answer.
    std::string problem;       // Why it has no role.
  };
  struct Group {
    std::vector<Member> members;
    std::optional<std::size_t> primary;
  };

  void begin_round();
  void on_role(Member& member, const NodeConnection::Answer& answer);
  void end_round();
  /// Chooses the primary. Returns what is wrong with the roles, or an empty text.
  static std::string elect(Group& group);
  Layout layout() const;

  SourceContext context_;
  RefreshSchedule schedule_;
  net::Timer slow_timer_;
  std::vector<Group> groups_;  // As in TopologyOptions::groups.
  std::optional<Layout> reported_;
};

}  // namespace kvferry::topology

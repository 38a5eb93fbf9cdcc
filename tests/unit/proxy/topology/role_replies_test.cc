#include "proxy/topology/role_replies.h"

#include <string>

#include <gtest/gtest.h>

#include "tests/unit/proxy/topology/replies.h"

namespace kvferry::topology::role_replies_test {
namespace {

using test::recorded;
using test::Reply;

TEST(RoleReplies, ReadsEveryServer) {
  const Reply refused = "-ERR no permission";
  for (const char* server : test::kRecordedServers) {
    for (const Role role : {Role::Primary, Role::Replica}) {
      const std::string name = role == Role::Primary ? "primary" : "replica";
      SCOPED_TRACE(server + name);
      EXPECT_EQ(parse_role(recorded(server, name + "_role"), refused).value(), role);
      EXPECT_EQ(parse_role(refused, recorded(server, name + "_hello")).value(), role);
      const auto state = parse_replication(recorded(server, name + "_replication")).value();
      EXPECT_EQ(state.role, role);
      EXPECT_EQ(state.is_link_up, role == Role::Replica);
      EXPECT_EQ(state.has_data, role == Role::Replica);
      EXPECT_EQ(state.history.size(), 40U);
      EXPECT_GT(state.offset, 0U);
    }
  }
}

TEST(RoleReplies, RefusesOtherRolesAndErrors) {
  EXPECT_EQ(test::error_of(parse_role(test::list({"sentinel"}), {})),
            "it reports the role 'sentinel'");
  EXPECT_FALSE(parse_role(Reply("-ERR a"), Reply("-ERR b")));
  EXPECT_FALSE(parse_replication(Reply("-ERR a")));
}

}  // namespace
}  // namespace kvferry::topology::role_replies_test

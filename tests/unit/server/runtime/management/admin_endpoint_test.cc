#include "server/runtime/management/admin_endpoint.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <gtest/gtest.h>

#include "core/net/socket.h"
#include "tests/support/temp_folder.h"

namespace kvferry::runtime::admin_endpoint_test {
namespace {

class AdminPort : public testing::Test {
 protected:
  config::ProcessOptions at(const std::string& name, const std::string& token = "token") const {
    config::ProcessOptions process;
    process.admin.emplace().endpoint.path = folder_.file(name);
    process.admin->token = {config::Secret::Kind::Text, token};
    return process;
  }

  bool accepts(const std::string& name) const {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    folder_.file(name).copy(address.sun_path, sizeof(address.sun_path) - 1);
    const net::Fd client(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    return connect(client.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0;
  }

  const test::TempFolder folder_;
  const ControlContext control_ = ControlContext::open({}, base::discard_text).value();
  AdminEndpoint endpoint_{control_, {}};
};

TEST_F(AdminPort, OpensMovesAndCloses) {
  ASSERT_TRUE(endpoint_.prepare(at("a")));
  EXPECT_TRUE(accepts("a"));
  ASSERT_TRUE(endpoint_.prepare(at("b")));
  EXPECT_FALSE(accepts("a"));
  EXPECT_TRUE(accepts("b"));
  ASSERT_TRUE(endpoint_.prepare({}));
  EXPECT_FALSE(accepts("b"));
}

TEST_F(AdminPort, StaysWhereItIsIfTheNewAddressCannotBeBound) {
  ASSERT_TRUE(endpoint_.prepare(at("a")));
  EXPECT_FALSE(endpoint_.prepare(at("missing/b")));
  EXPECT_TRUE(accepts("a"));
}

TEST_F(AdminPort, TakesANewTokenOnlyAtTheCommit) {
  ASSERT_TRUE(endpoint_.prepare(at("a", "old")));
  const auto prepared = endpoint_.prepare(at("a", "new"));
  ASSERT_TRUE(prepared);
  EXPECT_EQ(endpoint_.token(), "old");
  endpoint_.commit(*prepared);
  EXPECT_EQ(endpoint_.token(), "new");
}

}  // namespace
}  // namespace kvferry::runtime::admin_endpoint_test

#include "proxy/front/takeover.h"

#include <unistd.h>
#include <utility>
#include <vector>

#include "tests/unit/proxy/front/session_rig.h"

namespace kvferry::front::takeover_test {
namespace {

using takeover::ClientProtocol;
using takeover::ClientState;
using test::Peer;

class TakeoverTest : public SessionRig {
 protected:
  struct Exported {
    int fd;
    ClientState state;
  };

  Peer& connect_text_client() {
    Peer& client = connect();
    client.send("mn\r\n");
    expect_client(client, "MN\r\n");
    return client;
  }
  std::vector<Exported> export_now() {
    std::vector<Exported> all;
    service_->takeover().export_clients(
        [&](int fd, ClientState state) { all.push_back({fd, std::move(state)}); });
    return all;
  }
  std::vector<Exported> pause_and_export() {
    EXPECT_TRUE(run_until([&] { return service_->takeover().pause(); }));
    return export_now();
  }
  /// Lets the service stand in for the next process as well.
  bool move(const Exported& client) {
    const int fd = ::dup(client.fd);
    service_->takeover().close_exported();
    return service_->takeover().adopt(fd, client.state);
  }
};

TEST_P(TakeoverTest, AClientMovesWithItsIncompleteRequest) {
  Peer& client = connect();
  client.send("mn\r\nvers");
  expect_client(client, "MN\r\n");
  const auto exported = pause_and_export();
  ASSERT_EQ(exported.size(), 1U);
  EXPECT_EQ(exported[0].state.protocol, ClientProtocol::MemcacheText);
  ASSERT_TRUE(move(exported[0]));
  client.send("ion\r\n");
  expect_client(client, "VERSION 1.2.3\r\n");
}

TEST_P(TakeoverTest, AClientDoesNotMoveBeforeItsRequestIsAnswered) {
  Peer& client = connect();
  client.send("get a\r\n");
  ASSERT_TRUE(wait_for_requests(1));
  EXPECT_FALSE(service_->takeover().pause());
  settle();
  EXPECT_TRUE(export_now().empty());
  target_.finish();
  EXPECT_EQ(pause_and_export().size(), 1U);
  expect_client(client, "END\r\n");
}

TEST_P(TakeoverTest, ResumingKeepsTheExportedClients) {
  Peer& client = connect_text_client();
  ASSERT_EQ(pause_and_export().size(), 1U);
  service_->takeover().resume();
  service_->takeover().close_exported();
  client.send("mn\r\n");
  expect_client(client, "MN\r\n");
}

TEST_P(TakeoverTest, AClientIsClosedIfItsProtocolIsNoLongerServed) {
  Peer& client = connect_text_client();
  const auto exported = pause_and_export();
  ASSERT_EQ(exported.size(), 1U);
  options_.serves_text = false;
  configure();
  EXPECT_FALSE(move(exported[0]));
  expect_closed(client);
}

TEST_P(TakeoverTest, AnOutstandingWriteIsNeverAcknowledgedAfterTheEnd) {
  Peer& client = connect();
  client.send("set a 0 0 1\r\nx\r\n");
  ASSERT_TRUE(wait_for_requests(1));
  service_->takeover().end_sessions();
  target_.reply(0, "STORED\r\n");
  expect_closed(client);
  EXPECT_EQ(client.take(), "");
}

INSTANTIATE_TEST_SUITE_P(Engines, TakeoverTest, testing::ValuesIn(test::kEngines), test::name_of);

}  // namespace
}  // namespace kvferry::front::takeover_test

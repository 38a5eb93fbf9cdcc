#include "server/cli/resize/client_ledger.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::cli::client_ledger_test {
namespace {

class Ledger : public testing::Test {
 protected:
  OtherClients review(base::Millis later = kServerLagMax) {
    report_.at += later;
    return ledger_.review(report_, ignored_);
  }
  void connect(const std::string& address, bool is_peer = false) {
    report_.clients.push_back(
        {.id = std::to_string(++report_.accepted), .address = address, .is_peer = is_peer});
  }
  void SetUp() override {
    review();
    ASSERT_TRUE(review().is_clear);
  }

  ClientReport report_{.accepted = 100,
                       .clients = {{.id = "0", .address = "10.0.0.1:1", .is_asker = true}},
                       .own_sockets = {"10.0.0.1:1"},
                       .asker = "10.0.0.1:1"};
  IgnoredClients ignored_;
  ClientLedger ledger_;
};

TEST_F(Ledger, NamesANewClientAtOnce) {
  connect("10.0.0.1:2");
  const OtherClients found = review();
  EXPECT_EQ(found.addresses, std::vector<std::string>{"10.0.0.1:2"});
  EXPECT_TRUE(found.is_certain && !found.is_clear && !found.has_short_lived);
}

TEST_F(Ledger, ReportsAConnectionThatHasComeAndGoneOnce) {
  ++report_.accepted;
  EXPECT_TRUE(review().has_short_lived);
  EXPECT_TRUE(review().is_clear);
}

TEST_F(Ledger, AnOwnConnectionThatTheServerCountsLateIsNoOtherClient) {
  ++report_.own_connects;
  EXPECT_TRUE(review(base::Millis(1)).is_clear);
  EXPECT_TRUE(review(base::Millis(1)).is_clear);
  ++report_.accepted;
  EXPECT_TRUE(review(base::Millis(1)).is_clear);
}

TEST_F(Ledger, AFailedOwnConnectionHidesNoLaterClient) {
  ++report_.own_connects;
  review();
  review();
  ++report_.accepted;
  EXPECT_TRUE(review().has_short_lived);
}

TEST_F(Ledger, ExcusesPeersAndIgnoredAddresses) {
  ignored_.addresses.push_back(*placement::AddressPattern::parse("10.1.0.0/16"));
  connect("10.1.2.3:4");
  connect("10.0.0.2:4", true);
  EXPECT_TRUE(review().is_clear);
  EXPECT_TRUE(review().is_clear);
}

TEST_F(Ledger, ComparesNumbersBehindANat) {
  report_.asker = "172.17.0.2:1";
  report_.own_sockets = {report_.asker, "172.17.0.2:2"};
  ++report_.own_connects;
  connect("10.0.0.1:7");
  EXPECT_TRUE(review().is_clear);
  connect("10.0.0.1:8");
  EXPECT_EQ(review().addresses.size(), 3U);
}

TEST(ClientLists, HaveOnlyTheConnectionsThatCanRunCommands) {
  const auto clients = parse_stats_conns(
      "STAT 1:addr tcp6:[::]:11211\r\nSTAT 1:state conn_listening\r\n"
      "STAT 2:addr udp:0.0.0.0:11211\r\nSTAT 2:state conn_read\r\n"
      "STAT 3:addr tcp6:[::ffff:10.0.0.1]:5\r\nSTAT 3:listen_addr tcp6:[::]:11211\r\n"
      "STAT 3:state conn_parse_cmd\r\nEND\r\n");
  ASSERT_EQ(clients.size(), 1U);
  EXPECT_TRUE(clients[0].address == "10.0.0.1:5" && clients[0].is_asker);
  EXPECT_TRUE(parse_client_list("-NOPERM this user has no permissions\r\n").empty());
}

}  // namespace
}  // namespace kvferry::cli::client_ledger_test

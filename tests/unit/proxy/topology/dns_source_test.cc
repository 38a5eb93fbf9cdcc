#include "proxy/topology/dns_source.h"

#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/support/held_resolver.h"
#include "tests/support/loop_rig.h"

namespace kvferry::topology::dns_source_test {
namespace {

using placement::Discovery;

class DnsSourceTest : public testing::Test {
 protected:
  void add(const char* host, Discovery discovery) {
    placement::ServerOptions& server = options_.servers.emplace_back();
    server.host = host;
    server.port = discovery == Discovery::Services ? 0 : 7;
    server.label = "fixed";
    server.discovery = discovery;
  }

  /// Starts a source_, as a reload does if there is one already.
  void start() {
    source_ = std::make_unique<DnsSource>(SourceContext{
        *rig_.loop, resolver_, *log_, options_, nullptr, layout_,
        [this](Layout found) { layout_ = std::make_shared<const Layout>(std::move(found)); },
        [this] { ++successes_; }, [this](std::string reason) { failure_ = std::move(reason); }});
    source_->start();
  }

  void wait_for_lookups(std::size_t count) {
    rig_.run_until(
        [&] { return resolver_.callbacks.size() + resolver_.srv_callbacks.size() >= count; });
  }

  void fail(std::size_t lookup) {
    resolver_.callbacks.at(lookup)(base::Error(base::ErrorCode::NotFound, "no such name"));
  }

  std::string servers() const {
    std::string text;
    for (const Shard& shard : layout_ == nullptr ? std::vector<Shard>() : layout_->shards) {
      text += shard.primary.label + "*" + std::to_string(shard.primary.weight) + " ";
    }
    return text;
  }

  std::string servers_of(std::vector<net::SrvRecord> records) {
    const std::size_t lookup = resolver_.srv_callbacks.size();
    start();
    wait_for_lookups(lookup + 1);
    resolver_.srv_callbacks.at(lookup)(net::SrvAnswer{.records = std::move(records)});
    return servers();
  }

  test::LoopRig rig_{test::kEpoll};
  test::HeldResolver resolver_;
  std::unique_ptr<base::Log> log_ = base::Log::open({}).value();
  backend::PoolOptions options_;
  std::shared_ptr<const Layout> layout_;
  int successes_ = 0;
  std::string failure_;
  std::unique_ptr<DnsSource> source_;
};

TEST_F(DnsSourceTest, WaitsForAllNamesAndListsEachServerOnceInAStableOrder) {
  add("a", Discovery::Addresses);
  add("b", Discovery::Addresses);
  add("10.0.0.3", Discovery::None);
  start();
  wait_for_lookups(2);
  resolver_.answer(0, {"10.0.0.2", "10.0.0.3", "10.0.0.1", "10.0.0.2"});
  EXPECT_EQ(layout_, nullptr);
  resolver_.answer(1, {"fd00::1", "10.0.0.1"});
  EXPECT_EQ(servers(), "10.0.0.1:7*1 10.0.0.2:7*1 [fd00::1]:7*1 fixed*1 ");
  EXPECT_EQ(successes_, 1);
}

TEST_F(DnsSourceTest, AMissingNameJoinsLaterAndAFailingOneKeepsItsServers) {
  add("a", Discovery::Addresses);
  add("b", Discovery::Addresses);
  start();
  wait_for_lookups(2);
  resolver_.answer(0, {"10.0.0.1"}, base::Seconds(1));
  fail(1);
  EXPECT_EQ(servers(), "10.0.0.1:7*1 ");
  EXPECT_EQ(failure_, "a DNS lookup failed: no such name");

  wait_for_lookups(4);
  ASSERT_EQ(resolver_.hosts[2], "a:7");
  fail(2);
  resolver_.answer(3, {"10.0.0.2"});
  EXPECT_EQ(servers(), "10.0.0.1:7*1 10.0.0.2:7*1 ");
  EXPECT_EQ(successes_, 0);  // The layout has changed twice, but one name has always failed.
}

TEST_F(DnsSourceTest, TheFirstLayoutWaitsForANameThatGotNoAnswer) {
  add("a", Discovery::Addresses);
  add("b", Discovery::Addresses);
  start();
  wait_for_lookups(2);
  resolver_.answer(0, {"10.0.0.1"});
  resolver_.callbacks.at(1)(base::Error(base::ErrorCode::TimedOut, "silence"));
  EXPECT_EQ(layout_, nullptr);
  EXPECT_EQ(failure_, "a DNS lookup failed: silence");

  wait_for_lookups(3);
  resolver_.answer(2, {"10.0.0.2"});
  EXPECT_EQ(servers(), "10.0.0.1:7*1 10.0.0.2:7*1 ");
}

TEST_F(DnsSourceTest, ANameThatNeverGetsAnAnswerDoesNotKeepThePoolDown) {
  add("a", Discovery::Addresses);
  add("b", Discovery::Addresses);
  start();
  wait_for_lookups(2);
  resolver_.answer(0, {"10.0.0.1"});
  for (std::size_t lookup = 1; lookup <= kFirstLookupsMax; ++lookup) {
    EXPECT_EQ(layout_, nullptr);
    wait_for_lookups(lookup + 1);
    resolver_.callbacks.at(lookup)(base::Error(base::ErrorCode::TimedOut, "silence"));
  }
  EXPECT_EQ(servers(), "10.0.0.1:7*1 ");
}

TEST(DnsServers, AFailedFamilyCountsOnlyIfItIsInUse) {
  const placement::ServerOptions entry;
  const auto answer = [](const char* address, int failed_family) {
    return net::Resolution{.addresses = {net::Address::from_ip(address, 7).value()},
                           .failed_family = failed_family};
  };
  const auto v4 = servers_of_addresses(entry, answer("10.0.0.1", AF_INET6), {}).value();
  const auto v6 = servers_of_addresses(entry, answer("fd00::1", AF_UNSPEC), {}).value();
  EXPECT_TRUE(servers_of_addresses(entry, answer("10.0.0.1", AF_INET6), v4).has_value());
  EXPECT_TRUE(servers_of_addresses(entry, answer("fd00::1", AF_INET), v6).has_value());
  EXPECT_FALSE(servers_of_addresses(entry, answer("10.0.0.1", AF_INET6), v6).has_value());
  EXPECT_FALSE(servers_of_addresses(entry, answer("fd00::1", AF_INET), v4).has_value());
  EXPECT_FALSE(servers_of_addresses(entry, answer("fd00::1", AF_INET), {}).has_value());
}

TEST_F(DnsSourceTest, AReloadDuringAnOutageKeepsOnlyTheNamesThatStay) {
  add("a", Discovery::Addresses);
  add("b", Discovery::Addresses);
  start();
  wait_for_lookups(2);
  resolver_.answer(0, {"10.0.0.1"});
  resolver_.answer(1, {"10.0.0.2"});
  options_.servers.pop_back();
  start();
  wait_for_lookups(3);
  fail(2);
  resolver_.answer(0, {"10.0.0.9"});  // This lookup belongs to the source that is gone.
  EXPECT_EQ(servers(), "10.0.0.1:7*1 ");
}

TEST_F(DnsSourceTest, SrvRecordsOfTheLowestPriorityCountWithReducedWeights) {
  add("s", Discovery::Services);
  EXPECT_EQ(servers_of({{"B", 2, 5, 50}, {"a", 1, 5, 25}, {"c", 3, 6, 1}}), "a:1*1 b:2*2 ");
  EXPECT_EQ(servers_of({{"a", 1, 0, 33}, {"a", 2, 0, 33}, {"a", 1, 0, 33}}), "a:1*1 a:2*1 ");
  EXPECT_EQ(servers_of({{"a", 1, 0, 0}, {"b", 1, 0, 60'000}}), "a:1*1 b:1*100 ");
  EXPECT_EQ(servers_of({{"", 1, 0, 0}, {"c", 0, 0, 0}}), "a:1*1 b:1*100 ");
  EXPECT_EQ(failure_, "a DNS lookup failed: 's' has no usable record");
}

}  // namespace
}  // namespace kvferry::topology::dns_source_test

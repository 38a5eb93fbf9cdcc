#include "ring/discovery/etcd_provider.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/support/fake_backend.h"
#include "tests/support/loop_rig.h"

namespace kvferry::ring::etcd_provider_test {
namespace {

/// Plays the races that a real etcd cannot be made to show at will. All else is in
/// tests/system/dynomite/test_seeds_etcd.py.
class EtcdProviderTest : public testing::Test {
 protected:
  EtcdProviderTest() {
    NodeConfig config;
    config.peer_listen = {.host = "a", .port = 1};
    config.tokens = {Token{.magnitude = 1}};
    config.seed_provider = SeedProvider::Etcd;
    config.seed_options = {.timeout = test::kStepTimeMax,
                           .endpoints = {{.host = "127.0.0.1", .port = server_.address().port()}},
                           .prefix = "/",
                           .lease_ttl = base::Seconds(3600)};
    provider_ = Provider::open({*rig_.loop, *log_, [](const Peers&) {}}, config).value();
    provider_->start();
    answer("lease/grant", R"({"header":{},"ID":"5","TTL":"9"})");
    answer("kv/range", R"({"header":{"revision":"1"}})");
  }

  /// The next request must have `words`.
  void answer(const char* words, std::string_view line) {
    ASSERT_TRUE(rig_.run_until(
        [&] { return server_.peers.size() > asked_ && server_.peer(asked_).data.ends_with('}'); }));
    const test::Peer& peer = server_.peer(asked_++);
    EXPECT_THAT(peer.data, testing::HasSubstr(words));
    peer.send(std::string("HTTP/1.1 200 OK\r\n\r\n").append(line).append("\n"));
    if (!peer.data.starts_with("POST /v3/watch")) {
      peer.finish();
    }
  }

  test::LoopRig rig_{test::kEpoll};
  test::FakeBackend server_{*rig_.loop};
  std::unique_ptr<base::Log> log_ = base::Log::open({.file = "/dev/null"}).value();
  std::unique_ptr<Provider> provider_;
  std::size_t asked_ = 0;
};

TEST_F(EtcdProviderTest, ACompactionBetweenListAndWatchLeadsToANewListWithTheSameLease) {
  answer("watch", R"({"result":{"header":{},"canceled":true,"compact_revision":"7"}})");
  answer(R"({"ID":"5"})", R"({"result":{"header":{},"ID":"5","TTL":"9"}})");
  answer("kv/range", R"({"header":{"revision":"8"}})");
  answer(R"("start_revision":"9")", R"({"result":{"header":{},"created":true}})");
  EXPECT_EQ(provider_->figures().failures, 1U);
  EXPECT_EQ(provider_->figures().leases, 1U);
}

TEST_F(EtcdProviderTest, ALostRaceGivesNoPlaceInTheRing) {
  answer("watch", R"({"result":{"header":{},"created":true}})");
  answer("kv/txn", R"({"header":{"revision":"2"}})");
  rig_.run_until([&] { return provider_->figures().claim_races == 1; });
  EXPECT_FALSE(provider_->peers().has_value());
}

}  // namespace
}  // namespace kvferry::ring::etcd_provider_test

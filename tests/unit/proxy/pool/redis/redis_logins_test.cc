// Users of the servers: who is asked about them, whose connections carry what, how many there may
// be, and what becomes of clients whose password is taken no more.
#include "proxy/pool/redis/redis_logins.h"

#include <memory>

#include "tests/unit/proxy/pool/redis/redis_pool_rig.h"

namespace kvferry::pool::redis_logins_test {
namespace {

using call::RedisLoginPtr;
using test::Outcome;

class RedisLoginsTest : public RedisPoolRig {
 protected:
  RedisLoginsTest() {
    options_.redis.auth_mode = backend::AuthMode::Passthrough;
    options_.redis.password = backend::Password("our own");
    options_.redis.max_user_lanes = 2;
  }

  RedisLogins& logins() const { return static_cast<RedisLogins&>(*pool_->logins()); }
  Outcome& authenticate(std::string_view user, std::string_view password) {
    Outcome& outcome = sink_.make(memcache::Command::Unknown, lane_);
    logins().authenticate(*outcome.call, user, password);
    return outcome;
  }
  Outcome& send_as_user(const RedisLoginPtr& login, const Words& words) {
    Outcome& outcome = sink_.make(memcache::Command::Unknown, lane_);
    with_request(words, [&](const redis::Request& request) {
      login->target().send(*outcome.call, request);
    });
    return outcome;
  }
  /// The `index`-th connection to the first backend has got `bytes`, and answers.
  void converse(std::size_t index, std::string_view bytes, std::string_view answer) {
    auto& peers = fakes_[0]->peers;
    ASSERT_TRUE(run_until(
        [&] { return peers.size() > index && peers[index]->data.size() >= bytes.size(); }));
    ASSERT_EQ(peers[index]->take(), bytes);
    peers[index]->send(answer);
  }
  /// A user that has just been served over a connection of its own, the `index`-th.
  RedisLoginPtr serve(std::string_view name, std::size_t index) {
    RedisLoginPtr login = logins().open(name, "pw");
    Outcome& get = send_as_user(login, {"GET", "a"});
    converse(index, resp({"AUTH", std::string(name), "pw"}), "+OK\r\n");
    converse(index, resp({"GET", "a"}), "$-1\r\n");
    EXPECT_TRUE(wait_for(get));
    EXPECT_EQ(get.bytes, "$-1\r\n");
    return login;
  }
};

TEST_P(RedisLoginsTest, OneConnectionAsksAboutEverybody) {
  make(1);
  Outcome& first = authenticate("ann", "x");
  Outcome& second = authenticate("", "y");
  converse(0, resp({"AUTH", "ann", "x"}) + resp({"AUTH", "y"}), "-WRONGPASS no\r\n+OK\r\n");
  ASSERT_TRUE(wait_for(second));
  EXPECT_EQ(first.bytes, "-WRONGPASS no\r\n");
  EXPECT_EQ(second.bytes, "+OK\r\n");
  Outcome& nobody = sink_.make(memcache::Command::Unknown);
  logins().judge_nobody(*nobody.call);
  converse(1, resp({"PING"}), "-NOAUTH no\r\n");  // Not where others have logged in.
  ASSERT_TRUE(wait_for(nobody));
  EXPECT_EQ(nobody.bytes, "-NOAUTH no\r\n");
  EXPECT_TRUE(
      authenticate("ann", std::string(kLoginBytesMax + 1, 'x')).bytes.starts_with("-WRONGPASS"));
  EXPECT_TRUE(events_.failures.empty());
}

TEST_P(RedisLoginsTest, UsersHaveConnectionsOfTheirOwn) {
  make(1);
  const RedisLoginPtr ann = serve("ann", 0);
  const RedisLoginPtr bob = serve("bob", 1);
  EXPECT_EQ(logins().open("ann", "pw"), ann);
  EXPECT_NE(logins().open("ann", "other"), ann);
  send({"GET", "a"});
  converse(2, resp({"AUTH", "our own"}), "+OK\r\n");  // What is not a client's comes as kvferry.
  converse(2, resp({"GET", "a"}), "$-1\r\n");
  const RedisLoginPtr nobody = logins().open({}, {});
  Outcome& get = send_as_user(nobody, {"GET", "a"});
  converse(3, resp({"GET", "a"}), "-NOAUTH no\r\n");
  ASSERT_TRUE(wait_for(get));
  EXPECT_EQ(get.bytes, "-NOAUTH no\r\n");
  EXPECT_EQ(pool_->backends()[0]->stats().requests.get(), 4U) << "all count at the server";
}

TEST_P(RedisLoginsTest, TheOneThatWasUnusedForTheLongestGivesItsPlaceUp) {
  make(1);
  const RedisLoginPtr ann = serve("ann", 0);
  rig_.run_for(base::Millis(5));
  const RedisLoginPtr bob = serve("bob", 1);
  rig_.run_for(base::Millis(5));
  const RedisLoginPtr eve = serve("eve", 2);
  EXPECT_EQ(logins().open_count(), 2U);
  ASSERT_TRUE(run_until([&] { return fakes_[0]->peer(0).is_gone(); }));
  EXPECT_FALSE(fakes_[0]->peer(1).is_gone());
  // It comes back as if nothing had been.
  serve("ann", 3);
  EXPECT_TRUE(run_until([&] { return fakes_[0]->peer(1).is_gone(); }));
}

TEST_P(RedisLoginsTest, NobodyGivesUpWhatIsInUse) {
  make(1);
  const RedisLoginPtr ann = serve("ann", 0);
  const RedisLoginPtr bob = serve("bob", 1);
  Outcome& first = send_as_user(ann, {"GET", "a"});
  Outcome& second = send_as_user(bob, {"GET", "a"});
  const RedisLoginPtr eve = logins().open("eve", "pw");
  EXPECT_EQ(send_as_user(eve, {"GET", "a"}).bytes,
            "-OVERLOAD kvferry: connections of 2 users are in use (pool p)\r\n");
  converse(0, resp({"GET", "a"}), "$-1\r\n");
  converse(1, resp({"GET", "a"}), "$-1\r\n");
  ASSERT_TRUE(wait_for(first) && wait_for(second));
  serve("eve", 2);
}

TEST_P(RedisLoginsTest, AClientWhosePasswordIsTakenNoMoreIsClosed) {
  options_.failure_limit = 1;
  make(1);
  const RedisLoginPtr ann = serve("ann", 0);
  fakes_[0]->peer(0).close();
  ASSERT_TRUE(run_until([&] { return pool_->backends()[0]->stats().links_up.get() == 0; }));
  Outcome& get = send_as_user(ann, {"GET", "a"});
  converse(1, resp({"AUTH", "ann", "pw"}) + resp({"PING"}), "-WRONGPASS no\r\n");
  ASSERT_TRUE(wait_for(get));
  EXPECT_TRUE(get.bytes.starts_with("-UNAVAIL kvferry: could not connect to backend: credentials"))
      << get.bytes;
  EXPECT_TRUE(events_.downs.empty()) << "the server is well";
  Outcome& next = send_as_user(ann, {"GET", "a"});
  EXPECT_EQ(next.bytes, "-NOAUTH Authentication required.\r\n");
  EXPECT_TRUE(next.is_broken) << "which ends the client's connection";
  EXPECT_NE(logins().open("ann", "pw"), ann) << "who logs in anew has a server's word";
  EXPECT_EQ(redis_->counts.get(RedisEvent::LoginLost), 1U);
}

TEST_P(RedisLoginsTest, LoginsOutliveThePool) {
  make(1);
  const RedisLoginPtr ann = serve("ann", 0);
  pool_->retire();
  ASSERT_TRUE(run_until([&] { return pool_->is_drained(); }));
  pool_.reset();
  Outcome& get = send_as_user(ann, {"GET", "a"});
  EXPECT_TRUE(get.is_broken);
}

TEST_P(RedisLoginsTest, AReloadMayEndThem) {
  make(1);
  const RedisLoginPtr ann = serve("ann", 0);
  pool_->apply(snapshot());
  Outcome& get = send_as_user(ann, {"GET", "a"});
  converse(0, resp({"GET", "a"}), "$-1\r\n");  // The same connection.
  ASSERT_TRUE(wait_for(get));
  options_.redis.auth_mode = backend::AuthMode::Proxy;
  pool_->apply(snapshot());
  EXPECT_EQ(pool_->logins(), nullptr);
  EXPECT_TRUE(send_as_user(ann, {"GET", "a"}).is_broken);
}

INSTANTIATE_TEST_SUITE_P(Engines, RedisLoginsTest, testing::ValuesIn(test::kEngines),
                         test::name_of);

}  // namespace
}  // namespace kvferry::pool::redis_logins_test

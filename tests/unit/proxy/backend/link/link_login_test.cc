// A link to memcached that has no login of its own never passes on a client's.
#include <string>
#include <string_view>

#include "proxy/backend/link/link.h"
#include "tests/unit/proxy/backend/link/link_rig.h"

namespace kvferry::backend::link_login_test {
namespace {

using test::Outcome;

constexpr std::string_view kLogin = "set auth 0 0 6\r\napp pw\r\n";
constexpr std::string_view kDemand = "CLIENT_ERROR unauthenticated\r\n";

class LinkLoginTest : public LinkRig {
 protected:
  LinkLoginTest() { make_link(); }

  Outcome& log_in() {
    EXPECT_FALSE(link_->admit().has_value());
    link_->screen(kLogin);
    return send(memcache::Command::Set, kLogin);
  }
  /// Leaves a get in flight on a new connection, with a login behind it.
  Outcome& log_in_behind_a_get() {
    get("a");
    expect_received("get a\r\n");
    Outcome& login = log_in();
    rig_.run_turns(10);
    EXPECT_EQ(peer().data, "");
    return login;
  }
  void expect_stored(const Outcome& login, std::size_t connection = 0) {
    expect_received(kLogin, connection);
    peer().send("STORED\r\n");
    ASSERT_TRUE(run_until([&] { return login.is_done; }));
    EXPECT_EQ(login.bytes, "STORED\r\n");
  }
  void expect_rejected(const Outcome& login) {
    peer().send(kDemand);
    ASSERT_TRUE(run_until([&] { return login.is_done; }));
    EXPECT_NE(login.bytes.find("credentials rejected"), std::string::npos) << login.bytes;
    EXPECT_EQ(peer().data, "");
    EXPECT_EQ(link_->queued_bytes(), 0U);
  }
};

INSTANTIATE_TEST_SUITE_P(Engines, LinkLoginTest, testing::ValuesIn(test::kEngines), test::name_of);

TEST_P(LinkLoginTest, AFirstRequestWaitsForTheCheck) {
  const Outcome& login = log_in();
  expect_received(kLoginCheck);
  peer().send("END\r\n");
  expect_stored(login);
}

TEST_P(LinkLoginTest, ARefusedCheckFailsTheRequestUnsent) {
  const Outcome& login = log_in();
  expect_received(kLoginCheck);
  expect_rejected(login);
}

TEST_P(LinkLoginTest, AConnectionThatHasWorkedNeedsNoCheck) {
  prove();
  expect_stored(log_in());
}

TEST_P(LinkLoginTest, TheReplyToAnEarlierRequestReleasesIt) {
  const Outcome& login = log_in_behind_a_get();
  peer().send("END\r\n");
  expect_stored(login);
}

TEST_P(LinkLoginTest, TheRefusalOfAnEarlierRequestFailsItUnsent) {
  expect_rejected(log_in_behind_a_get());
}

TEST_P(LinkLoginTest, AHeldRequestMovesToTheNextConnectionBehindACheck) {
  host_.awaits = true;
  const Outcome& login = log_in_behind_a_get();
  peer().close();
  expect_received(kLoginCheck, 1);
  peer().send("END\r\n");
  expect_stored(login, 1);
}

}  // namespace
}  // namespace kvferry::backend::link_login_test

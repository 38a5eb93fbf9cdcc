// The filters of CLIENT LIST and CLIENT KILL, and the line that describes a client.
#include "proxy/front/redis/client_list.h"

#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::front::client_list_test {
namespace {

using Words = std::vector<std::string_view>;

class ClientListTest : public testing::Test {
 protected:
  ClientListTest() {
    client_info_.edit_texts([](ClientInfo::Texts& texts) {
      texts.address = "10.0.0.1:5000";
      texts.local_address = "10.0.0.2:6379";
      texts.user = "alice";
    });
  }

  bool matches(const Words& words) const {
    ClientFilter filter;
    EXPECT_EQ(parse_client_filter(words, filter), std::nullopt);
    return filter.matches(client_info_, 6000);
  }

  ClientInfo client_info_{7, nullptr, 1000};
};

std::string error_of(const Words& words) {
  ClientFilter filter;
  return parse_client_filter(words, filter).value_or("");
}

TEST_F(ClientListTest, AClientMustMeetEveryCondition) {
  EXPECT_TRUE(matches({}));
  EXPECT_TRUE(
      matches({"ID", "7", "addr", "10.0.0.1:5000", "laddr", "10.0.0.2:6379", "user", "alice"}));
  EXPECT_FALSE(matches({"id", "8", "user", "alice"}));
  EXPECT_FALSE(matches({"id", "7", "user", "bob"}));
  EXPECT_FALSE(matches({"addr", "10.0.0.2:6379"}));
  EXPECT_FALSE(matches({"laddr", "10.0.0.1:5000"}));
}

TEST_F(ClientListTest, MaxAgeAndIdleSelectClientsThatHaveReachedThem) {
  client_info_.note_command(0, 4000);
  EXPECT_TRUE(matches({"MAXAGE", "5", "IDLE", "2", "DB", "0"}));
  EXPECT_FALSE(matches({"maxage", "6"}));
  EXPECT_FALSE(matches({"idle", "3"}));
  EXPECT_FALSE(matches({"db", "1"}));
}

TEST_F(ClientListTest, AnEmptyValueIsACondition) {
  EXPECT_FALSE(matches({"addr", ""}));
  EXPECT_FALSE(matches({"user", ""}));
}

TEST_F(ClientListTest, TheTypeFollowsTheSubscriptions) {
  EXPECT_TRUE(matches({"type", "normal"}));
  EXPECT_FALSE(matches({"type", "pubsub"}));
  EXPECT_FALSE(matches({"type", "master"}));
  client_info_.note_subscriptions({0, 1, 0});
  EXPECT_FALSE(matches({"type", "normal"}));
  EXPECT_TRUE(matches({"type", "pubsub"}));
  EXPECT_FALSE(matches({"type", "replica"}));
}

TEST_F(ClientListTest, InvalidFiltersGetTheErrorsOfRedis) {
  EXPECT_EQ(error_of({"id"}), "ERR syntax error");
  EXPECT_EQ(error_of({"colour", "red"}), "ERR syntax error");
  EXPECT_EQ(error_of({"skipme", "maybe"}), "ERR syntax error");
  EXPECT_EQ(error_of({"id", "0"}), "ERR client-id should be greater than 0");
  EXPECT_EQ(error_of({"type", "odd"}), "ERR Unknown client type 'odd'");
}

TEST_F(ClientListTest, TheLineShowsAgeIdleTimeAndFlags) {
  client_info_.note_command(0, 4000);
  EXPECT_THAT(client_line(client_info_, 6000, 0), testing::HasSubstr(" age=5 idle=2 flags=N "));
  client_info_.note_queued(2);
  client_info_.note_subscriptions({1, 0, 0});
  EXPECT_THAT(client_line(client_info_, 6000, 0),
              testing::HasSubstr(" flags=Px db=0 sub=1 psub=0 ssub=0 multi=2 "));
}

}  // namespace
}  // namespace kvferry::front::client_list_test

#include "backend/redis_inquiry.h"

#include <optional>

#include "tests/unit/backend/pool_rig.h"

namespace kvferry::backend::redis_inquiry_test {
namespace {

using Replies = std::vector<std::string>;

class RedisInquiryTest : public PoolRig {
 protected:
  void ask(std::string_view requests, std::size_t count) {
    inquiry_.emplace(loop(), base::Millis(200), [this](Replies replies) {
      EXPECT_FALSE(told_.has_value()) << "told twice";
      told_ = std::move(replies);
    });
    inquiry_->start({.options = options_, .address = fake_.address(), .tls = {}, .host = "h"},
                    requests, count);
  }
  bool wait() {
    return run_until([this] { return told_.has_value(); });
  }
  void expect(std::string_view bytes) {
    ASSERT_TRUE(run_until([&] { return fake_.received().size() >= bytes.size(); }));
    ASSERT_EQ(fake_.peer().take(), bytes);
  }

  PoolOptions options_ = quick_options();
  test::FakeBackend fake_{loop()};
  std::optional<RedisInquiry> inquiry_;
  std::optional<Replies> told_;
};

TEST_P(RedisInquiryTest, GivesWholeRepliesHoweverTheyCome) {
  ask("PINGS", 3);
  expect("PINGS");
  const std::string replies = "*2\r\n$3\r\nabc\r\n:1\r\n-ERR x\r\n$0\r\n\r\n";
  for (const char byte : replies) {
    fake_.peer().send(std::string_view(&byte, 1));
    rig_.run_turns(1);
  }
  ASSERT_TRUE(wait());
  EXPECT_EQ(*told_, (Replies{"*2\r\n$3\r\nabc\r\n:1\r\n", "-ERR x\r\n", "$0\r\n\r\n"}));
}

TEST_P(RedisInquiryTest, LogsInFirst) {
  options_.redis.password = "pw";
  options_.redis.db_base = 3;
  ask("ASK", 1);
  expect("*2\r\n$4\r\nAUTH\r\n$2\r\npw\r\n*2\r\n$6\r\nSELECT\r\n$1\r\n3\r\nASK");
  fake_.peer().send("+OK\r\n+OK\r\n+yes\r\n");
  ASSERT_TRUE(wait());
  EXPECT_EQ(*told_, Replies{"+yes\r\n"});
}

TEST_P(RedisInquiryTest, TellsNothingWhenItIsNotLetIn) {
  options_.redis.password = "pw";
  ask("ASK", 1);
  expect("*2\r\n$4\r\nAUTH\r\n$2\r\npw\r\nASK");
  fake_.peer().send("-WRONGPASS no\r\n+yes\r\n");
  ASSERT_TRUE(wait());
  EXPECT_TRUE(told_->empty());
}

TEST_P(RedisInquiryTest, TellsNothingOfSilenceDamageAndEnds) {
  ask("ASK", 1);
  ASSERT_TRUE(wait());
  EXPECT_TRUE(told_->empty());
  for (const bool is_damage : {false, true}) {
    told_.reset();
    ask("ASK", 2);
    const std::size_t peers = fake_.peers.size();
    ASSERT_TRUE(run_until([&] { return fake_.received().ends_with("ASK") || peers == 0; }));
    ASSERT_TRUE(run_until([&] { return !fake_.peers.back()->data.empty(); }));
    fake_.peers.back()->take();
    fake_.peers.back()->send(is_damage ? "+a\r\nnonsense\r\n" : "+a\r\n");
    if (!is_damage) {
      fake_.peers.back()->finish();
    }
    ASSERT_TRUE(wait());
    EXPECT_TRUE(told_->empty());
  }
}

INSTANTIATE_TEST_SUITE_P(Engines, RedisInquiryTest, testing::ValuesIn(test::kEngines),
                         test::name_of);

}  // namespace
}  // namespace kvferry::backend::redis_inquiry_test

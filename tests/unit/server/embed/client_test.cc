#include "tests/unit/server/embed/support.h"

namespace kvferry::test::client_test {
namespace {

class LocalClient : public testing::Test {
 protected:
  std::unique_ptr<Server> server_ = started({.yaml = std::string(kProcess) + kStore});
  std::unique_ptr<Client> redis_ = server_->connect("cache", Protocol::Redis).value();
  std::unique_ptr<Client> memcached_ = server_->connect("cache", Protocol::Memcached).value();
};

TEST_F(LocalClient, SpeaksBothProtocolsWithLargeValues) {
  const std::string value(500'000, '\n');
  EXPECT_EQ(ask(*memcached_, {"set", "k", "0", "0", "500000"}, value), "STORED\r\n");
  EXPECT_TRUE(ask(*redis_, {"GET", "k"}) == "$500000\r\n" + value + "\r\n");
  EXPECT_TRUE(ask(*memcached_, {"get", "k"}) == "VALUE k 0 500000\r\n" + value + "\r\nEND\r\n");
  EXPECT_EQ(ask(*memcached_, {"mg", "missing", "v"}), "EN\r\n");
}

TEST_F(LocalClient, AnswersCallbacksInOrder) {
  Channel<std::string> replies;
  for (int i = 0; i < 500; ++i) {
    redis_->send({{"INCR", "n"}}, into(replies));
  }
  for (int i = 1; i <= 500; ++i) {
    EXPECT_EQ(replies.take(), ":" + std::to_string(i) + "\r\n");
  }
}

TEST_F(LocalClient, GivesEachThreadItsOwnReplies) {
  std::vector<std::jthread> threads;
  threads.reserve(4);
  for (const char* const key : {"a", "b", "c", "d"}) {
    threads.emplace_back([this, key] {
      for (int i = 1; i <= 50; ++i) {
        EXPECT_EQ(ask(*redis_, {"INCR", key}), ":" + std::to_string(i) + "\r\n");
      }
    });
  }
}

TEST_F(LocalClient, RefusesWhatWouldShiftItsReplies) {
  EXPECT_EQ(code_of(redis_->call({})), ErrorCode::InvalidInput);
  EXPECT_EQ(code_of(redis_->call({{"subscribe", "a", "b"}})), ErrorCode::Unsupported);
  EXPECT_EQ(code_of(redis_->call({{"CLIENT", "REPLY", "OFF"}})), ErrorCode::Unsupported);
  EXPECT_EQ(code_of(memcached_->call({{"get", "a\r\nget", "b"}})), ErrorCode::InvalidInput);
  EXPECT_EQ(code_of(memcached_->call({{"set", "k", "0", "0", "1"}, "x\r\nmn"})),
            ErrorCode::InvalidInput);
  EXPECT_EQ(code_of(memcached_->call({{"set", "k", "0", "0", "9"}, "x"})), ErrorCode::InvalidInput);
  EXPECT_EQ(code_of(memcached_->call({{"delete", "k", "noreply"}})), ErrorCode::Unsupported);
  EXPECT_EQ(code_of(memcached_->call({{"mg", "k", "q"}})), ErrorCode::Unsupported);
  EXPECT_EQ(code_of(memcached_->call({{"stats"}})), ErrorCode::Unsupported);
  EXPECT_EQ(code_of(memcached_->call({{"get", "a", "b"}})), ErrorCode::Unsupported);
  EXPECT_EQ(ask(*memcached_, {"get", "k"}), "END\r\n");
  EXPECT_EQ(code_of(server_->connect("other", Protocol::Redis)), ErrorCode::InvalidInput);
}

TEST_F(LocalClient, ACallbackMayUseTheServerButNotWaitForAReply) {
  Channel<std::optional<ErrorCode>> codes;
  redis_->send({{"PING"}}, [&](const Result<std::string>&) {
    codes.put(code_of(redis_->call({{"PING"}})));
    codes.put(code_of(server_->listeners()));
    codes.put(code_of(server_->stop()));
  });
  EXPECT_EQ(codes.take(), ErrorCode::WrongState);
  EXPECT_EQ(codes.take(), std::nullopt);
  EXPECT_EQ(codes.take(), std::nullopt);
  EXPECT_TRUE(server_->stop());
}

TEST_F(LocalClient, MayOutliveItsServer) {
  server_.reset();
  EXPECT_EQ(code_of(redis_->call({{"PING"}})), ErrorCode::ConnectionLost);
}

}  // namespace
}  // namespace kvferry::test::client_test

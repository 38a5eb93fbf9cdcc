// FakeReplica: a store or peer of either protocol that holds its calls until the test answers.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "core/call/target.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/resp/request_writer.h"

namespace kvferry::ring {

class FakeReplica final : public call::Target {
 public:
  ~FakeReplica() override { EXPECT_TRUE(waiting_.empty()) << "calls were left without an answer"; }

  void send(call::Call& call, const memcache::Request& request) override {
    is_redis_ = false;
    // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): the value lies behind the line
    hold(call, std::string(request.line.data(), request.size_bytes));
  }
  void send(call::Call& call, const redis::Request& request) override {
    is_redis_ = true;
    std::string composed;
    resp::append_request(request.args, composed);
    EXPECT_EQ(composed, request.bytes);
    std::string words;
    for (const std::string_view word : request.args) {
      words.append(words.empty() ? "" : " ").append(word);
    }
    hold(call, std::move(words));
  }

  /// Answers the oldest call with a reply of the store.
  void answer(std::string_view bytes) {
    ASSERT_FALSE(waiting_.empty());
    std::string copy(bytes);
    call::answer(
        pop(), copy,
        is_redis_ ? call::redis_reply_code(copy[0], copy[1]) : memcache::find_reply_code(copy));
    std::ranges::fill(copy, '#');  // A sink that kept a view of the bytes will notice.
  }
  /// Fails the oldest call.
  void fail(call::Failure failure, std::string_view error = "-any text\r\n") {
    ASSERT_FALSE(waiting_.empty());
    call::fail(pop(), error, failure);
  }
  /// Returns the requests that have arrived since the last time.
  std::vector<std::string> take() { return std::exchange(received_, {}); }

  std::string answer_at_once;
  std::uint64_t last_lane = 0;

 private:
  void hold(call::Call& call, std::string request) {
    received_.push_back(std::move(request));
    last_lane = call.origin.client;
    waiting_.push_back(&call);
    if (!answer_at_once.empty()) {
      answer(answer_at_once);
    }
  }
  call::Call& pop() {
    call::Call& call = *waiting_.front();
    waiting_.pop_front();
    return call;
  }

  std::vector<std::string> received_;
  std::deque<call::Call*> waiting_;
  bool is_redis_ = true;
};

}  // namespace kvferry::ring

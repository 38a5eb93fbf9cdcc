#include "core/call/target.h"

#include <string>

#include <gtest/gtest.h>

#include "core/call/relay.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/request.h"

namespace kvferry::call::target_test {
namespace {

class LastReply final : public ReplySink {
 public:
  Flow on_reply(Call& /*call*/, const ReplyPart& part) override {
    bytes = part.bytes;
    failure = part.failure;
    ++replies;
    return Flow::Continue;
  }
  std::string bytes;
  Failure failure;
  int replies = 0;
};

TEST(Target, RefusesAMemcachedRequestByDefault) {
  Target target;
  LastReply sink;
  Call call;
  call.sink = &sink;
  target.send(call, memcache::Request{});
  EXPECT_EQ(sink.replies, 1);
  EXPECT_TRUE(sink.bytes.starts_with("SERVER_ERROR ")) << sink.bytes;
  EXPECT_EQ(sink.failure, not_sent(FailureKind::Rejected));
}

TEST(Target, RefusesARedisCommandByDefault) {
  Target target;
  LastReply sink;
  Call call;
  call.sink = &sink;
  target.send(call,
              redis::Request{.command = *redis::find_command("get"), .args = {}, .bytes = {}});
  EXPECT_EQ(sink.replies, 1);
  EXPECT_TRUE(sink.bytes.starts_with("-ERR ")) << sink.bytes;
  EXPECT_EQ(sink.failure, not_sent(FailureKind::Rejected));
}

TEST(ChildCall, InheritsTheOriginAndNothingElse) {
  base::MemoryBudget budget(0);
  CallPool calls(budget);
  LastReply sink;
  Call parent;
  parent.origin = {.started = base::SteadyTime(base::Seconds(5)),
                   .client = 7,
                   .client_fd = 9,
                   .is_unawaited = true};
  parent.command = memcache::Command::Delete;
  parent.quiet = Quiet::All;
  Call& child = calls.acquire_child(parent, sink);
  EXPECT_EQ(child.sink, &sink);
  EXPECT_EQ(child.origin.started, parent.origin.started);
  EXPECT_EQ(child.origin.client, 7U);
  EXPECT_EQ(child.origin.client_fd, 9);
  EXPECT_TRUE(child.origin.is_unawaited);
  EXPECT_EQ(child.command, memcache::Command{});
  EXPECT_EQ(child.quiet, Quiet::No);
  calls.release(child);
}

TEST(Relay, PassesFlowControlToTheSourceOfItsChild) {
  struct Source final : ReplySource {
    void resume(Call& call) override { resumed = &call; }
    void discard(Call& call) override { discarded = &call; }
    Call* resumed = nullptr;
    Call* discarded = nullptr;
  };
  struct PlainRelay final : Relay {
    explicit PlainRelay(Call& child) { child_ = &child; }
    Flow on_reply(Call& /*call*/, const ReplyPart& /*part*/) override { return Flow::Pause; }
  };
  Source source;
  Call parent;
  Call child;
  child.source = &source;
  PlainRelay relay(child);
  relay.resume(parent);
  EXPECT_EQ(source.resumed, &child);
  EXPECT_EQ(source.discarded, nullptr);
  relay.discard(parent);
  EXPECT_EQ(source.discarded, &child);
}

}  // namespace
}  // namespace kvferry::call::target_test

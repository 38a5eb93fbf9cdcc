#include "ring/engine/ranges/excerpts.h"

#include <gtest/gtest.h>

#include "ring/model/batch.h"

namespace kvferry::convergence {
namespace {

constexpr NodeId kCoordinator = 5;

class ExcerptsTest : public testing::Test {
 protected:
  ExcerptsTest() {
    job_.submission.id = job_.entry.submission = {kCoordinator, 1};
    for (const std::string& command : {std::string(kExcerptBytesMin, 'a'), std::string("small"),
                                       std::string(kExcerptBytesMin + 1, 'b')}) {
      job_.submission.requests += encode(LogRequest{LogRequest::Kind::Update, {"key"}, command});
      Effect effect;
      effect.command = command;
      job_.entry.effects += encode(effect);
    }
    excerpts_.note(job_);
    append_.entries = {log::Entry{.effects = "of another coordinator"}, job_.entry};
  }

  log::Job job_;
  log::Append append_;
  Excerpts excerpts_;
};

TEST_F(ExcerptsTest, TheCoordinatorRestoresWhatTheLeaderLeavesOut) {
  const auto shortened = excerpts_.shorten(append_, kCoordinator);
  ASSERT_TRUE(shortened);
  EXPECT_LT(encode(*shortened).size(), kExcerptBytesMin);
  const auto completed = complete_append(
      *shortened, [&](const auto& /*id*/) -> std::string_view { return job_.submission.requests; });
  ASSERT_TRUE(completed);
  EXPECT_EQ(encode(*completed), encode(append_));
}

TEST_F(ExcerptsTest, OtherNodesAndRepeatedMessagesGetWholeEntries) {
  EXPECT_FALSE(excerpts_.shorten(append_, kCoordinator + 1));
  EXPECT_TRUE(excerpts_.shorten(append_, kCoordinator));
  EXPECT_FALSE(excerpts_.shorten(append_, kCoordinator));
}

TEST_F(ExcerptsTest, ACoordinatorWithoutTheRequestsIgnoresTheMessage) {
  const auto shortened = excerpts_.shorten(append_, kCoordinator);
  ASSERT_TRUE(shortened);
  EXPECT_FALSE(complete_append(*shortened, [](const auto& /*id*/) { return std::string_view(); }));
}

}  // namespace
}  // namespace kvferry::convergence

#include "proxy/front/redis/pipeline_window.h"

#include <gtest/gtest.h>

namespace kvferry::front::pipeline_window_test {
namespace {

void receive(PipelineWindow& window, std::size_t reply_bytes) {
  for (int i = 0; i < 64; ++i) {
    window.on_reply_part(reply_bytes / 2, false);
    window.on_reply_part(reply_bytes / 2, true);
  }
}

TEST(PipelineWindow, FollowsTheSizeOfReplies) {
  PipelineWindow window(0);
  EXPECT_FALSE(window.is_full(PipelineWindow::kRequestsAtStart - 1));
  EXPECT_TRUE(window.is_full(PipelineWindow::kRequestsAtStart));
  receive(window, 1000);
  EXPECT_FALSE(window.is_full(1024));
  receive(window, 2 * PipelineWindow::kBytesMax);
  EXPECT_FALSE(window.is_full(PipelineWindow::kRequestsMin - 1));
  EXPECT_TRUE(window.is_full(PipelineWindow::kRequestsMin));
}

TEST(PipelineWindow, ShrinksWithTheMemoryLimit) {
  PipelineWindow window(PipelineWindow::kClientsPerLimit * 100'000);
  receive(window, 1000);
  EXPECT_FALSE(window.is_full(95));
  EXPECT_TRUE(window.is_full(105));
}

}  // namespace
}  // namespace kvferry::front::pipeline_window_test

#include "proxy/front/value_window.h"

#include <gtest/gtest.h>

namespace kvferry::front::value_window_test {
namespace {

constexpr std::size_t kValueBytes = std::size_t{32} * 1024;

/// Fills the window, answers all its values after `latency`, and returns their total size.
std::size_t fill_and_answer(ValueWindow& window, base::Micros latency) {
  std::size_t count = 0;
  std::uint16_t kib = 0;
  for (; !window.is_full(0); ++count) {
    kib = window.add(kValueBytes);
  }
  for (std::size_t i = 0; i < count; ++i) {
    window.remove(kib, latency);
  }
  return count * kValueBytes;
}

TEST(ValueWindow, StaysSmallForNearBackendsEvenAfterAStall) {
  ValueWindow window;
  EXPECT_EQ(fill_and_answer(window, base::Micros(500)), ValueWindow::kBytesMin);
  fill_and_answer(window, base::Millis(15));
  EXPECT_EQ(fill_and_answer(window, base::Micros(500)), ValueWindow::kBytesMin);
  EXPECT_TRUE(window.is_full(ValueWindow::kBytesMin));
}

TEST(ValueWindow, LetsADistantBackendReceiveAGigabitPerSecond) {
  ValueWindow window;
  for (int round = 0; round < 5; ++round) {
    fill_and_answer(window, base::Millis(100));
  }
  EXPECT_GT(fill_and_answer(window, base::Millis(100)), 12'000'000U);
}

}  // namespace
}  // namespace kvferry::front::value_window_test

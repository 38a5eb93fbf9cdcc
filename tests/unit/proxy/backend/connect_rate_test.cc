#include "proxy/backend/connect_rate.h"

#include <thread>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::backend::connect_rate_test {
namespace {

using base::Millis;

TEST(ConnectRate, WithoutOneNobodyWaits) {
  ConnectRate rate;
  for (int i = 0; i < 1000; ++i) {
    EXPECT_EQ(rate.reserve(base::SteadyTime(Millis(5000))).count(), 0);
  }
}

TEST(ConnectRate, PlacesAreApart) {
  ConnectRate rate;
  rate.set(100);
  const base::SteadyTime now{Millis(5000)};
  for (int i = 0; i <= 10; ++i) {
    EXPECT_EQ(rate.reserve(now).count(), 0) << "a few may begin together: " << i;
  }
  EXPECT_EQ(rate.reserve(now), Millis(10));
  EXPECT_EQ(rate.reserve(now), Millis(20));
  EXPECT_EQ(rate.reserve(now + Millis(25)), Millis(5));
  EXPECT_EQ(rate.reserve(now + Millis(1000)).count(), 0) << "who was late does not pay";
}

TEST(ConnectRate, ThreadsShareIt) {
  ConnectRate rate;
  rate.set(1000);
  std::vector<std::thread> threads;
  for (int i = 0; i < 4; ++i) {
    threads.emplace_back([&rate] {
      for (int n = 0; n < 250; ++n) {
        rate.reserve(base::SteadyTime(Millis(5000)));
      }
    });
  }
  for (std::thread& thread : threads) {
    thread.join();
  }
  EXPECT_EQ(rate.reserve(base::SteadyTime(Millis(5000))), Millis(900));
}

}  // namespace
}  // namespace kvferry::backend::connect_rate_test

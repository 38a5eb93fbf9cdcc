#include "proxy/front/output_room.h"

#include <gtest/gtest.h>

namespace kvferry::front::output_room_test {
namespace {

constexpr std::size_t kWindow = 1000;
constexpr std::size_t kMost = 5000;

TEST(OutputRoom, GrowsForAClientThatSendsAndReadsNothing) {
  OutputRoom room(kWindow);
  EXPECT_TRUE(room.look(1100, true, kMost));
  EXPECT_EQ(room.bytes(), 2200U);
  EXPECT_TRUE(room.look(2300, true, kMost));
  EXPECT_EQ(room.bytes(), 4600U);
  EXPECT_TRUE(room.look(4700, true, kMost));
  EXPECT_EQ(room.bytes(), kMost);
  EXPECT_FALSE(room.look(5100, true, kMost)) << "it has had all that it can get";
  EXPECT_EQ(room.bytes(), kMost);
}

TEST(OutputRoom, StaysForAClientThatReadsOrHasNothingToSend) {
  OutputRoom room(kWindow);
  EXPECT_FALSE(room.look(1100, false, kMost));
  EXPECT_FALSE(room.look(1099, true, kMost)) << "it has read a byte";
  EXPECT_EQ(room.bytes(), kWindow);
  EXPECT_TRUE(room.look(1099, true, kMost));
}

TEST(OutputRoom, IsTheWindowAgainOnceTheClientHasRead) {
  OutputRoom room(kWindow);
  EXPECT_TRUE(room.look(1100, true, kMost));
  room.reset();
  EXPECT_EQ(room.bytes(), kWindow);
  EXPECT_TRUE(room.look(500, true, kMost)) << "what was seen before counts no more";
}

}  // namespace
}  // namespace kvferry::front::output_room_test

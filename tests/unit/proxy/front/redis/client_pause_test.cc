#include "proxy/front/redis/client_pause.h"

#include <gtest/gtest.h>

namespace kvferry::front::client_pause_test {
namespace {

using Mode = ClientPause::Mode;
using base::Millis;

TEST(ClientPause, HoldsUntilItsEnd) {
  const base::SteadyTime start{base::Seconds(100)};
  ClientPause pause;
  EXPECT_FALSE(pause.is_on());
  pause.pause(Mode::Writes, start, start + Millis(10));
  EXPECT_TRUE(pause.is_on());
  EXPECT_EQ(pause.mode(start + Millis(9)), Mode::Writes);
  EXPECT_EQ(pause.mode(start + Millis(10)), Mode::Off);
  EXPECT_FALSE(pause.is_on());
}

TEST(ClientPause, ALaterOneNeitherShortensNorWeakensIt) {
  const base::SteadyTime start{base::Seconds(100)};
  ClientPause pause;
  pause.pause(Mode::All, start, start + Millis(100));
  pause.pause(Mode::Writes, start, start + Millis(10));
  EXPECT_EQ(pause.mode(start + Millis(99)), Mode::All);
  pause.pause(Mode::Writes, start + Millis(99), start + Millis(200));
  EXPECT_EQ(pause.mode(start + Millis(199)), Mode::All);
  EXPECT_EQ(pause.mode(start + Millis(200)), Mode::Off);
  pause.pause(Mode::Writes, start + Millis(200), start + Millis(210));
  EXPECT_EQ(pause.mode(start + Millis(201)), Mode::Writes) << "what is over counts no more";
}

TEST(ClientPause, EndsWhenToldSo) {
  const base::SteadyTime start{base::Seconds(100)};
  ClientPause pause;
  pause.pause(Mode::All, start, start + base::Seconds(100));
  pause.unpause();
  EXPECT_FALSE(pause.is_on());
  pause.pause(Mode::Writes, start, start + Millis(10));
  EXPECT_EQ(pause.mode(start + Millis(9)), Mode::Writes);
  EXPECT_EQ(pause.end(), start + Millis(10));
}

}  // namespace
}  // namespace kvferry::front::client_pause_test

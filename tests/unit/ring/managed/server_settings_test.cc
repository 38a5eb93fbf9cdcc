#include "ring/managed/server_settings.h"

#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::ring::server_settings_test {
namespace {

using testing::HasSubstr;

TEST(ServerSettings, AcceptsOtherSettingsAndEqualValues) {
  for (const char* const line :
       {"maxmemory 4gb", " Appendfsync  always ", "save \"\"", "a.b_c 1"}) {
    EXPECT_TRUE(check_server_setting(line)) << line;
  }
}

TEST(ServerSettings, RefusesALineThatContradictsTheNode) {
  for (const char* const line :
       {"appendfsync everysec", "APPENDONLY no", " port 6379", "save 60 1", "dir /x", "include x",
        "maxmemory-policy allkeys-lru", "daemonize yes"}) {
    EXPECT_THAT(check_server_setting(line).error().text(), HasSubstr("cannot be changed, because"));
  }
}

TEST(ServerSettings, RefusesWhatIsNotOneNameWithItsValue) {
  for (const char* const line : {"", "dir ", "\"port\" 1", "port\t1", "hz 1\nport 1", "hz: 1"}) {
    EXPECT_THAT(check_server_setting(line).error().text(), HasSubstr("such as maxmemory 4gb"));
  }
}

TEST(ServerSettings, LimitsTheLengthOfALine) {
  const std::string longest = "a " + std::string(kServerSettingBytesMax - 2, 'x');
  EXPECT_TRUE(check_server_setting(longest));
  EXPECT_FALSE(check_server_setting(longest + "x"));
}

}  // namespace
}  // namespace kvferry::ring::server_settings_test

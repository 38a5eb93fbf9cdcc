#include "config/syntax/scalar.h"

#include <utility>

#include <gtest/gtest.h>

namespace kvferry::config::scalar_test {
namespace {

using State = WholeNumber::State;

TEST(Scalar, ReadsWholeNumbersInDecimalOnly) {
  EXPECT_EQ(parse_whole("512").value, 512);
  EXPECT_EQ(parse_whole("0400").value, 400);
  EXPECT_EQ(parse_whole("-1").value, -1);
  EXPECT_EQ(parse_whole("9223372036854775807").state, State::Good);
  EXPECT_EQ(parse_whole("9223372036854775808").state, State::TooLarge);
  for (const char* text : {"", "-", "+1", "1e3", "0x10", "1 ", " 1", "5k", "1.0", "--1", "yes"}) {
    EXPECT_EQ(parse_whole(text).state, State::NotNumber) << text;
  }
}

TEST(Scalar, TakesOnlyTheBooleansOfYaml) {
  EXPECT_EQ(parse_bool("true"), true);
  EXPECT_EQ(parse_bool("false"), false);
  EXPECT_EQ(parse_bool("True"), true);
  EXPECT_EQ(parse_bool("FALSE"), false);
  for (const char* text : {"tRue", "yes", "on", "1", "", "true "}) {
    EXPECT_EQ(parse_bool(text), std::nullopt) << text;
  }
}

TEST(Scalar, ReadsTimesWithUnits) {
  EXPECT_EQ(parse_millis("400ms", true).value, 400);
  EXPECT_EQ(parse_millis("2s", true).value, 2000);
  EXPECT_EQ(parse_millis("5m", true).value, 300000);
  EXPECT_EQ(parse_millis("1h", true).value, 3600000);
  EXPECT_EQ(parse_millis("400", false).value, 400);
  EXPECT_EQ(parse_millis("400", true).state, State::NotNumber);
  EXPECT_EQ(parse_millis("ms", false).state, State::NotNumber);
  EXPECT_EQ(parse_millis("1 x", false).state, State::NotNumber);
  EXPECT_EQ(parse_millis("9223372036854775807h", false).state, State::TooLarge);
  EXPECT_EQ(parse_millis("-1h", false).state, State::NotNumber);
}

TEST(Scalar, ReadsSizesInUnitsOf1024) {
  EXPECT_EQ(parse_bytes("65536").value, 65536);
  EXPECT_EQ(parse_bytes("16kb").value, 16384);
  EXPECT_EQ(parse_bytes("16mb").value, 16777216);
  EXPECT_EQ(parse_bytes("2gb").value, 2147483648);
  EXPECT_EQ(parse_bytes("2GB").value, 2147483648);
  EXPECT_EQ(parse_bytes("9223372036854775807kb").state, State::TooLarge);
}

TEST(Scalar, ReadsDurationsAsPeopleWriteThem) {
  const std::pair<const char*, std::int64_t> cases[] = {
      {"0", 0},           {"0.5s", 500},    {".25s", 250}, {"1.5h", 5400000},
      {"30 sec", 30000},  {"5min", 300000}, {"2S", 2000},  {"1d", 86400000},
      {"1h30m", 5400000}, {"1m 1s", 61000}, {"1us", 1},    {"0.1ms", 1}};
  for (const auto& [text, millis] : cases) {
    EXPECT_EQ(parse_millis(text, true).state, State::Good) << text;
    EXPECT_EQ(parse_millis(text, true).value, millis) << text;
  }
  EXPECT_EQ(parse_micros("0.25ms").value, 250);
  for (const char* text : {"", "0.5", "1,5s", "1.s", ".s", "1.2.3s", "1h30", "5M", "5mb", "1e3s"}) {
    EXPECT_EQ(parse_millis(text, false).state, State::NotNumber) << text;
  }
}

TEST(Scalar, ReadsSizesAsPeopleWriteThem) {
  const std::pair<const char*, std::int64_t> cases[] = {
      {"1g", 1 << 30},       {"512M", 512 << 20}, {"1Gi", 1 << 30},
      {"512MiB", 512 << 20}, {"1.5gb", 3 << 29},  {"64 MB", 64 << 20},
      {"100b", 100},         {"0.1k", 103},       {"1T", 1LL << 40}};
  for (const auto& [text, bytes] : cases) {
    EXPECT_EQ(parse_bytes(text).value, bytes) << text;
  }
  for (const char* text : {"", "gb", "1.5", "1,5gb", "1gb1", "1gbit", "1 ", "1e3", "1ms"}) {
    EXPECT_EQ(parse_bytes(text).state, State::NotNumber) << text;
  }
  EXPECT_EQ(parse_bytes("64", 1 << 20).value, 64 << 20);
  EXPECT_EQ(parse_bytes("64k", 1 << 20).value, 64 << 10);
}

TEST(Scalar, ReadsTheSizesOfRedisWithItsDecimalUnits) {
  EXPECT_EQ(parse_redis_bytes("1g").value, 1000000000);
  EXPECT_EQ(parse_redis_bytes("1GB").value, 1 << 30);
  EXPECT_EQ(parse_redis_bytes("1.5gb").state, State::NotNumber);
  EXPECT_EQ(parse_redis_bytes("1gi").state, State::NotNumber);
}

TEST(Scalar, WritesWhatItReads) {
  for (const std::int64_t millis : {1, 999, 1000, 1500, 60000, 61000, 3600000, 86400000}) {
    EXPECT_EQ(parse_millis(millis_text(millis), true).value, millis);
  }
  EXPECT_EQ(millis_text(0), "0s");
  EXPECT_EQ(millis_text(90000), "90s");
  for (const std::int64_t bytes : {0, 1, 1023, 1024, 1048576, 1048577, 1073741824}) {
    EXPECT_EQ(parse_bytes(bytes_text(static_cast<std::uint64_t>(bytes))).value, bytes);
  }
  EXPECT_EQ(bytes_text(1536 * 1024), "1536kb");
}

}  // namespace
}  // namespace kvferry::config::scalar_test

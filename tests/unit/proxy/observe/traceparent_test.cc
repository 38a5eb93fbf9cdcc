#include "proxy/observe/traceparent.h"

#include <string>
#include <string_view>

#include <gtest/gtest.h>

namespace kvferry::observe::traceparent_test {
namespace {

constexpr std::string_view kText = "00-0123456789abcdef0011223344556677-8899aabbccddeeff-01";
constexpr SpanContext kContext{
    .trace_high = 0x0123456789abcdef, .trace_low = 0x0011223344556677, .span = 0x8899aabbccddeeff};

TEST(Traceparent, HasTheFormOfTheW3cHeader) {
  const Traceparent text = compose_traceparent(kContext);
  EXPECT_EQ(std::string_view(text.data(), text.size()), kText);
  EXPECT_EQ(parse_traceparent(kText), kContext);
}

TEST(Traceparent, RejectsEveryCutAndEveryForeignByte) {
  for (std::size_t at = 0; at < kText.size(); ++at) {
    EXPECT_FALSE(parse_traceparent(kText.substr(0, at))) << at;
    std::string damaged(kText);
    damaged[at] = 'F';
    EXPECT_FALSE(parse_traceparent(damaged)) << at;
  }
  EXPECT_FALSE(parse_traceparent(std::string(kText) + "0"));
}

TEST(Traceparent, RejectsZeroIdsAndUnsampledTraces) {
  EXPECT_FALSE(parse_traceparent("00-00000000000000000000000000000000-8899aabbccddeeff-01"));
  EXPECT_FALSE(parse_traceparent("00-0123456789abcdef0011223344556677-0000000000000000-01"));
  EXPECT_FALSE(parse_traceparent("00-0123456789abcdef0011223344556677-8899aabbccddeeff-02"));
}

}  // namespace
}  // namespace kvferry::observe::traceparent_test

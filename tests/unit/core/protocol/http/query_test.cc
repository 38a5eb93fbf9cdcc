#include "core/protocol/http/query.h"

#include <optional>
#include <string>

#include <gtest/gtest.h>

namespace kvferry::http::query_test {
namespace {

TEST(QueryValue, IsThatOfTheFirstParameterWithExactlyTheName) {
  EXPECT_EQ(query_value("keys=1&akey=2&key&&key=3&key=4", "key"), "3");
  EXPECT_EQ(query_value("key=&count=1", "key"), "");
  EXPECT_EQ(query_value("key=a=b", "key"), "a=b");
  EXPECT_EQ(query_value("count=1&", "key"), std::nullopt);
  EXPECT_EQ(query_value("", "key"), std::nullopt);
}

TEST(QueryValue, DecodesAnyByteAndKeepsAPlusSign) {
  EXPECT_EQ(query_value("key=%00%fF%26+%2541", "key"), std::string("\0\xff&+%41", 7));
}

TEST(QueryValue, RefusesAPercentSignWithoutTwoDigits) {
  for (const char* const query : {"key=%", "key=%4", "key=%4g", "key=%-1", "key=%4&1"}) {
    EXPECT_EQ(query_value(query, "key"), std::nullopt) << query;
  }
}

}  // namespace
}  // namespace kvferry::http::query_test

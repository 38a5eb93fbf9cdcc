#include "proxy/route/batches/batch_items.h"

#include <gtest/gtest.h>

namespace kvferry::route::batch_items_test {
namespace {

using Texts = std::vector<std::string_view>;

constexpr std::string_view kFirst = "VALUE a 0 5\r\nEND\r\n\r\n";
constexpr std::string_view kSecond = "VALUE b 7 1 99\r\nx\r\n";

std::string reply_of(const Texts& items) {
  std::string reply;
  for (const std::string_view item : items) {
    reply += item;
  }
  return reply + "END\r\n";
}

TEST(BatchItems, ReadsTheKeysOfALine) {
  Texts keys = {"earlier"};
  const memcache::Request request = read_batch(memcache::Command::Gets, "gets a bb a\r\n", keys);
  EXPECT_EQ(keys, (Texts{"a", "bb", "a"}));
  EXPECT_EQ(request.key_count, 3U);
  EXPECT_EQ(request.key, "a");
  EXPECT_EQ(request.keys, "a bb a");
  EXPECT_EQ(request.size_bytes, request.line.size());
}

TEST(BatchItems, FindsEachItemInAnyOrder) {
  const Texts keys = {"a", "missing", "b", "a"};
  for (const Texts& order : {Texts{kFirst, kSecond, kFirst}, Texts{kSecond, kFirst, kFirst}}) {
    const std::string reply = reply_of(order);
    Texts items;
    ASSERT_TRUE(find_items(keys, reply, items));
    EXPECT_EQ(items, (Texts{kFirst, "", kSecond, kFirst}));
  }
}

TEST(BatchItems, RefusesAReplyThatFailsOrHasAnotherKey) {
  const Texts keys = {"a", "c"};
  for (const std::string& reply :
       {reply_of({kSecond}), reply_of({kFirst, kFirst}), std::string(kFirst),
        std::string(kFirst) + "SERVER_ERROR down\r\n", std::string("VALUE a 0 9\r\ncut")}) {
    Texts items;
    EXPECT_FALSE(find_items(keys, reply, items)) << reply;
  }
}

}  // namespace
}  // namespace kvferry::route::batch_items_test

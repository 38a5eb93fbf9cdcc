#include "ring/discovery/etcd_messages.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::ring::etcd_messages_test {
namespace {

TEST(EtcdMessages, AWatchCoversThePrefixFromTheNextRevision) {
  EXPECT_EQ(etcd::compose_watch("a/", 7).body,
            R"({"create_request":{"key":"YS8=","range_end":"YTA=","start_revision":"8"}})");
}

TEST(EtcdMessages, EventsAreEntries) {
  const auto reply = etcd::parse_reply(R"({"result":{"header":{"revision":"3"},"events":[
      {"kv":{"key":"YQ==","mod_revision":"2","value":"Yg=="}},
      {"type":"DELETE","kv":{"key":"YQ==","mod_revision":"3"}}]}})");
  ASSERT_TRUE(reply);
  EXPECT_EQ(reply->revision, 3);
  EXPECT_THAT(reply->entries, testing::ElementsAre(testing::FieldsAre("a", "b", 2, 0, false),
                                                   testing::FieldsAre("a", "", 3, 0, true)));
}

TEST(EtcdMessages, ALeaseWithoutTimeIsNone) {
  EXPECT_EQ(etcd::parse_reply(R"({"header":{},"ID":"5","TTL":"10"})")->lease, 5);
  EXPECT_EQ(etcd::parse_reply(R"({"result":{"header":{},"ID":"5"}})")->lease, 0);
}

TEST(EtcdMessages, AllElseIsAnError) {
  const std::pair<std::string, std::string> cases[] = {
      {R"({"error":{"message":"no leader"}})", "no leader"},
      {R"({"error":"denied","message":"denied"})", "denied"},
      {R"({"result":{"header":{},"canceled":true,"compact_revision":"3"}})", "compacted"},
      {R"({"header":{},"token":"a\r\nb"})", "not a valid etcd"},
      {R"({"header":{},"kvs":7})", "not a valid etcd"},
      {R"({"header":{},"kvs":[{"key":"?","mod_revision":"1"}]})", "not a valid etcd"},
      {"{}", "not a valid etcd"},
      {"", "not a valid etcd"},
      {std::string(50'000, '[').append(50'000, ']'), "not a valid etcd"}};
  for (const auto& [text, words] : cases) {
    const auto reply = etcd::parse_reply(text);
    ASSERT_FALSE(reply) << text;
    EXPECT_THAT(reply.error().text(), testing::HasSubstr(words));
  }
}

}  // namespace
}  // namespace kvferry::ring::etcd_messages_test

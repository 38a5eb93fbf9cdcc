#include "ring/service/redis_operation.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "ring/model/key_weight.h"
#include "tests/unit/ring/dynomite/ring_request.h"

namespace kvferry::convergence::redis_operation_test {
namespace {

using ring::read_words;
using ring::RingRequest;

std::string bytes_of(std::string_view text) {
  return std::string(RingRequest(read_words(text)).request().bytes);
}

TEST(RedisOperation, KnowsTheWritesThatIgnoreTheOldValue) {
  for (const char* const text : {"SET k v", "set k v ex 10", "SET k v PXAT 1", "SETEX k 1 v",
                                 "PSETEX k 1 v", "MSET k v", "DEL k", "UNLINK k"}) {
    EXPECT_TRUE(is_overwrite(RingRequest(read_words(text)).request())) << text;
  }
}

TEST(RedisOperation, LeavesConditionalAndMalformedWritesToTheLeader) {
  for (const char* const text :
       {"SET k v NX", "SET k v GET", "SET k v KEEPTTL", "SET k v NX GET", "SET k v EX 10 XX",
        "SET k v EX 0", "SET k v EX -1", "SET k v EX 1.5", "SET k v IFEQ 5", "SETEX k 0 v",
        "SET k v EX 9223372036854775807", "SETNX k v", "GETDEL k", "DEL a b", "MSET a 1 b 2"}) {
    EXPECT_FALSE(is_overwrite(RingRequest(read_words(text)).request())) << text;
  }
}

TEST(RedisOperation, MakesARelativeExpiryAbsolute) {
  const auto command = [](std::string_view text) {
    std::string scratch;
    return std::string(overwrite_command(RingRequest(read_words(text)).request(), 5'000, scratch));
  };
  EXPECT_EQ(command("SET k v EX 2"), bytes_of("SET k v PXAT 7000"));
  EXPECT_EQ(command("SET k v px 2"), bytes_of("SET k v PXAT 5002"));
  EXPECT_EQ(command("SETEX k 3 v"), bytes_of("SET k v PXAT 8000"));
  EXPECT_EQ(command("PSETEX k 3 v"), bytes_of("SET k v PXAT 5003"));
  EXPECT_EQ(command("SET k v EXAT 9"), bytes_of("SET k v EXAT 9"));
  EXPECT_EQ(command("SET k v"), bytes_of("SET k v"));
}

TEST(RedisOperation, NamesEachKeyOnce) {
  redis::KeyPlaces places;
  const RingRequest request(read_words("SUNIONSTORE b a b c"));
  std::vector<std::string_view> keys{"old"};
  find_distinct_keys(request.request(), places, keys);
  EXPECT_EQ(keys, (std::vector<std::string_view>{"a", "b", "c"}));
}

TEST(RedisOperation, NamesEachOfManyKeysOnce) {
  std::string text = "DEL";
  std::vector<std::string> names;
  for (std::size_t i = 0; i < kWeighedKeysMin; ++i) {
    names.push_back("key" + std::to_string(i));
    text.append(" ").append(names.back()).append(" ").append(names[i / 2]);
  }
  redis::KeyPlaces places;
  const RingRequest request(read_words(text));
  std::vector<std::string_view> keys;
  find_distinct_keys(request.request(), places, keys);
  EXPECT_EQ(keys, std::vector<std::string_view>(names.begin(), names.end()));
}

TEST(RedisOperation, RefusesWhatReachesBeyondItsKeysOrItsDatabase) {
  for (const char* const text : {"MOVE k 15", "COPY a b db 15 REPLACE", "SORT l BY w* STORE d"}) {
    EXPECT_NE(refusal_of(RingRequest(read_words(text)).request()), "") << text;
  }
  for (const char* const text : {"COPY db db REPLACE", "SORT l BY nosort GET # STORE d", "GET k"}) {
    EXPECT_EQ(refusal_of(RingRequest(read_words(text)).request()), "") << text;
  }
}

TEST(RedisOperation, TakesOnlyAWellFormedFlush) {
  EXPECT_TRUE(is_flush(RingRequest(read_words("FLUSHALL")).request()));
  EXPECT_TRUE(is_flush(RingRequest(read_words("flushdb Async")).request()));
  EXPECT_FALSE(is_flush(RingRequest(read_words("FLUSHALL now")).request()));
  EXPECT_FALSE(is_flush(RingRequest(read_words("FUNCTION FLUSH")).request()));
}

TEST(RedisOperation, RefusesWordsThatAServerWouldCutAtAZeroByte) {
  using std::string_literals::operator""s;
  EXPECT_NE(refusal_of(RingRequest({"COPY", "a", "b", "db\0x"s, "15"}).request()), "");
  EXPECT_NE(refusal_of(RingRequest({"select\0x"s, "15"}).request()), "");
  EXPECT_EQ(refusal_of(RingRequest({"COPY", "a", "db\0x"s}).request()), "");
}

TEST(RedisOperation, SendsAKnownScriptInPlaceOfItsDigest) {
  ScriptCatalog scripts;
  const std::string call = "EVALSHA " + redis::ScriptDigest::of("return").text() + " 1 k";
  const RingRequest request(read_words(call));
  std::string scratch;
  EXPECT_EQ(self_contained_command(request.request(), scripts, scratch), bytes_of(call));
  note_scripts(RingRequest(read_words("SCRIPT LOAD return")).request(), scripts);
  EXPECT_EQ(self_contained_command(request.request(), scripts, scratch),
            bytes_of("EVAL return 1 k"));
  scripts.spread_number = scripts.last_number();
  EXPECT_EQ(self_contained_command(request.request(), scripts, scratch), bytes_of(call));
  scripts.spread_number = 0;
  note_scripts(RingRequest(read_words("SCRIPT FLUSH")).request(), scripts);
  EXPECT_EQ(self_contained_command(request.request(), scripts, scratch), bytes_of(call));
}

}  // namespace
}  // namespace kvferry::convergence::redis_operation_test

#include "proxy/backend/deletes/delete_format.h"

#include <fstream>
#include <sstream>

#include <gtest/gtest.h>

#include "tests/support/tests_folder.h"

namespace kvferry::backend::delete_format_test {
namespace {

using Kind = DeleteRecord::Kind;

std::string packed(const DeleteRecord& record) {
  std::string bytes;
  pack_delete(record, bytes);
  return bytes;
}

void expect_fixture(const std::string& name, const std::vector<DeleteRecord>& records) {
  std::ostringstream content;
  content << std::ifstream(test::tests_folder() + "/data/deletes/" + name).rdbuf();
  const std::string file = content.str();
  std::string written(kDeleteLogHeader);
  for (const DeleteRecord& record : records) {
    pack_delete(record, written);
  }
  ASSERT_EQ(written, file);
  EXPECT_EQ(parse_deletes(std::string_view(file).substr(kDeleteLogHeader.size())).records, records);
}

TEST(DeleteFormat, ReadsAndWritesTheFixturesOfFormat1) {
  expect_fixture("memcached-1.deletes",
                 {{Kind::MemcachedKey, 0, "key1"}, {Kind::Base64Key, 0, "a2V5Mg=="}});
  expect_fixture("redis-1.deletes", {{Kind::Flush, 0, ""}, {Kind::RedisKey, 3, "a b\r\n"}});
}

TEST(DeleteFormat, StopsAtAnyCutOrChangedByte) {
  const std::string record = packed({Kind::RedisKey, 1, "key"});
  for (std::size_t i = 0; i < record.size(); ++i) {
    std::string bytes = record + record;
    EXPECT_EQ(parse_deletes(bytes.substr(0, record.size() + i)).size_bytes, record.size());
    ++bytes[record.size() + i];
    EXPECT_EQ(parse_deletes(bytes).size_bytes, record.size());
  }
}

TEST(DeleteFormat, LeavesOutKeysThatCannotBeReplayed) {
  EXPECT_EQ(packed({Kind::MemcachedKey, 0, "a\nflush_all"}), "");
  EXPECT_EQ(packed({Kind::MemcachedKey, 0, "a noreply"}), "");
  EXPECT_NE(packed({Kind::RedisKey, 0, std::string(kDeleteKeyBytesMax, 'k')}), "");
  EXPECT_EQ(packed({Kind::RedisKey, 0, std::string(kDeleteKeyBytesMax + 1, 'k')}), "");
}

}  // namespace
}  // namespace kvferry::backend::delete_format_test

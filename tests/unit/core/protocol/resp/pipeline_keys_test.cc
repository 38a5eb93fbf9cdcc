#include "core/protocol/resp/pipeline_keys.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::resp::pipeline_keys_test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

const std::string kGet = "*2\r\n$3\r\nGET\r\n$1\r\na\r\n";
const std::string kSet = "*3\r\n$3\r\nSET\r\n$2\r\nbb\r\n$4\r\n*1\r\n\r\n";
const std::string kPing = "*1\r\n$4\r\nPING\r\n";

std::vector<std::string> keys_of(const std::string& bytes, std::size_t keys_max = 8) {
  std::vector<std::string_view> keys(keys_max, "unset");
  keys.resize(peek_pipeline_keys(bytes, keys));
  return {keys.begin(), keys.end()};
}

TEST(PipelineKeys, ReturnsTheFirstArgumentOfEachRequest) {
  EXPECT_THAT(keys_of(kGet + kSet + kPing + kGet), ElementsAre("a", "bb", "", "a"));
}

TEST(PipelineKeys, StopsWhenTheKeysAreFull) {
  EXPECT_THAT(keys_of(kGet + kSet + kGet, 2), ElementsAre("a", "bb"));
  EXPECT_THAT(keys_of(kGet, 0), IsEmpty());
}

TEST(PipelineKeys, CountsOnlyCompleteRequests) {
  for (std::size_t size = 0; size < kSet.size(); ++size) {
    EXPECT_THAT(keys_of(kGet + kSet.substr(0, size)), ElementsAre("a")) << size;
  }
}

TEST(PipelineKeys, StopsAtOtherFormsOfRequest) {
  const std::string others[] = {
      "GET b\r\n",
      "*0\r\n",
      "*-1\r\n",
      "*2\r\n$3\r\nGET\r\n$0\r\n\r\n",
      "*2\r\n$3\r\nGET\r\n$1\r\nbb\r\n",
      "*2\r\n$3\r\nGET\r\n:1\r\n",
      "*2\r\n$3\r\nGET\r\n$10000\r\n" + std::string(10'000, 'b') + "\r\n"};
  for (const std::string& other : others) {
    EXPECT_THAT(keys_of(std::string(kGet).append(other).append(kGet)), ElementsAre("a"));
  }
}

}  // namespace
}  // namespace kvferry::resp::pipeline_keys_test

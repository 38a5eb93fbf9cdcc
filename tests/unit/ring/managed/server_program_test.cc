#include "ring/managed/server_program.h"

#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/ring/managed/fake_program.h"

namespace kvferry::ring::server_program_test {
namespace {

using testing::HasSubstr;

std::string outcome(const std::string& version, std::optional<ServerProduct> writer = {}) {
  const test::TempFolder folder;
  const auto found = find_server_program(test::write_fake_server(folder, version), writer);
  return found ? std::string(product_name(found->product)) + " " + found->version
               : found.error().text();
}

TEST(ServerProgram, IsIdentifiedByItsOutput) {
  EXPECT_EQ(outcome("Redis server v=7.0.0 sha=0"), "Redis 7.0.0");
  EXPECT_EQ(outcome("a warning\nValkey server v=10.1.0"), "Valkey 10.1.0");
  EXPECT_EQ(outcome("Server v=7.2.5 sha=0"), "Valkey 7.2.5");
}

TEST(ServerProgram, AnErrorSaysWhatWasFoundAndWhatToInstall) {
  EXPECT_THAT(outcome("Redis server v=6.2.6"), HasSubstr("is Redis 6.2.6; install the package"));
  EXPECT_THAT(outcome("memcached 1.6"), HasSubstr("answers --version with 'memcached 1.6'"));
  EXPECT_THAT(find_server_program("kvf-none", {}).error().text(),
              HasSubstr("PATH has no kvf-none"));
  EXPECT_THAT(find_server_program("/kvf/none", {}).error().text(), HasSubstr("cannot execute"));
}

TEST(ServerProgram, MustBeTheProductThatHasWrittenTheFiles) {
  EXPECT_EQ(outcome("Valkey server v=9.1.0", ServerProduct::Valkey), "Valkey 9.1.0");
  EXPECT_THAT(outcome("Valkey server v=9.1.0", ServerProduct::Redis),
              HasSubstr("needs Redis, which has written its files"));
}

}  // namespace
}  // namespace kvferry::ring::server_program_test

#include "core/call/remote_failure.h"

#include <utility>

#include <gtest/gtest.h>

namespace kvferry::call::remote_failure_test {
namespace {

TEST(RemoteFailure, IsReadFromTheCodeWhateverTheMessageSays) {
  const std::pair<std::string_view, FailureKind> cases[] = {
      {"-UNAVAIL kvferry: any words\r\n", FailureKind::Down},
      {"SERVER_ERROR kvferry: any words\r\n", FailureKind::Down},
      {"-TIMEOUT kvferry: any words\r\n", FailureKind::Timeout},
      {"-OVERLOAD kvferry: any words\r\n", FailureKind::Overload},
      {"-ERR kvferry: TIMEOUT kvferry: any words\r\n", FailureKind::Rejected},
      {"-PARTIAL kvferry: 1 of 2; first failure: TIMEOUT kvferry: x\r\n", FailureKind::Timeout},
      {"-PARTIAL kvferry: 1 of 2; first failure: READONLY no\r\n", FailureKind::Rejected},
      {"-PARTIAL kvferry: 1 of 2\r\n", FailureKind::Rejected}};
  for (const auto& [reply, kind] : cases) {
    EXPECT_EQ(remote_failure_of(reply), outcome_unknown(kind)) << reply;
  }
}

TEST(RemoteFailure, IsAbsentFromTheErrorsOfOtherServers) {
  for (const std::string_view reply :
       {"", "-", "-ERR\r\n", "-TIMEOUT elsewhere\r\n", "-ERR no such kvferry: key\r\n",
        "SERVER_ERROR out of memory\r\n", "!16\r\nERR kvferry: a b\r\n"}) {
    EXPECT_FALSE(remote_failure_of(reply)) << reply;
  }
}

}  // namespace
}  // namespace kvferry::call::remote_failure_test

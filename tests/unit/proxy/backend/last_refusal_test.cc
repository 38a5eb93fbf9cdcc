#include "proxy/backend/last_refusal.h"

#include <string_view>

#include <gtest/gtest.h>

namespace kvferry::backend::last_refusal_test {
namespace {

constexpr base::SteadyTime kNow{base::Seconds(5)};

std::string_view code_after(std::string_view error) {
  LastRefusal last;
  last.note(error, kNow);
  return last.get().value_or(LastRefusal::Refusal{}).code;
}

TEST(LastRefusal, RecordsOnlyErrorsAboutTheServersState) {
  EXPECT_EQ(code_after("-BUSY Redis is busy running a script.\r\n"), "BUSY");
  EXPECT_EQ(code_after("SERVER_ERROR out of memory storing object\r\n"), "OOM");
  EXPECT_EQ(code_after("-ERR Error running script (call to f_1): @user_script:1: @user_script: 1: "
                       "-OOM command not allowed when used memory > 'maxmemory'.\r\n"),
            "OOM");
  for (const std::string_view error :
       {"-BUSYKEY Target key name already exists.\r\n", "-ERR Error running script\r\n", "-\r\n",
        "SERVER_ERROR object too large for cache\r\n", ""}) {
    EXPECT_EQ(code_after(error), "") << error;
  }
}

TEST(LastRefusal, KeepsTheLatestRefusalWithItsTime) {
  LastRefusal last;
  last.note("-OOM full\r\n", kNow);
  last.note("-READONLY replica\r\n", kNow + base::Millis(1));
  last.note("-WRONGTYPE other\r\n", kNow + base::Millis(2));
  const LastRefusal::Refusal refusal = last.get().value_or(LastRefusal::Refusal{});
  EXPECT_EQ(refusal.code, "READONLY");
  EXPECT_EQ(refusal.at, kNow + base::Millis(1));
}

}  // namespace
}  // namespace kvferry::backend::last_refusal_test

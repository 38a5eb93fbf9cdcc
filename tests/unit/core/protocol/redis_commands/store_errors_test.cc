#include "core/protocol/redis_commands/store_errors.h"

#include <array>

#include <gtest/gtest.h>

#include "core/base/store_keys.h"

namespace kvferry::redis::store_errors_test {
namespace {

TEST(StoreErrors, TheRefusalOfADataTypeNamesTheCommand) {
  const std::array<std::string_view, 3> args = {"LPush", "it's", "secret"};
  const StoreRefusal refusal =
      store_refusal_in("-" + missing_command_error(args) + "\r\n").value_or(StoreRefusal());
  EXPECT_EQ(refusal.kind, StoreRefusal::Kind::DataType);
  EXPECT_EQ(refusal.command, "lpush");
}

TEST(StoreErrors, RecognizesOnlyTheLimitsOfOurOwnStores) {
  EXPECT_TRUE(store_refusal_in(base::kLongKeyError));
  EXPECT_TRUE(store_refusal_in(base::kLongKeyError));
  EXPECT_TRUE(store_refusal_in(kOnlyFirstDatabaseError));
  EXPECT_FALSE(store_refusal_in("-ERR unknown command 'LPUSH', with args beginning with: \r\n"));
}

}  // namespace
}  // namespace kvferry::redis::store_errors_test

#include "ring/topology/bucket_types.h"

#include <gtest/gtest.h>

namespace kvferry::ring::bucket_types_test {
namespace {

std::string type_of(std::string_view key, std::string_view default_name = {}) {
  const BucketTypes types({{.name = "user"}, {.name = "cart"}, {.name = "rest"}}, default_name);
  const BucketType* const type = types.find(key);
  return type == nullptr ? "none" : type->name;
}

TEST(BucketTypes, TheBucketEndsAtTheFirstSlash) {
  EXPECT_EQ(type_of("user/1"), "user");
  EXPECT_EQ(type_of("cart/user/1"), "cart");
  EXPECT_EQ(type_of("cart/", "rest"), "cart");
}

TEST(BucketTypes, OtherKeysHaveTheDefaultTypeOrNone) {
  for (const std::string_view key : {"", "/", "user", "use/1", "users/1", "/user/1", "zoo/1"}) {
    EXPECT_EQ(type_of(key), "none") << key;
    EXPECT_EQ(type_of(key, "rest"), "rest") << key;
  }
  EXPECT_EQ(BucketTypes().find("user/1"), nullptr);
}

TEST(BucketTypes, ListsAllTypesByName) {
  const BucketTypes types({{.name = "user"}, {.name = "cart"}}, "user");
  ASSERT_EQ(types.all().size(), 2U);
  EXPECT_EQ(types.all()[0].name, "cart");
  EXPECT_EQ(types.default_type(), &types.all()[1]);
  EXPECT_EQ(BucketTypes().default_type(), nullptr);
}

}  // namespace
}  // namespace kvferry::ring::bucket_types_test

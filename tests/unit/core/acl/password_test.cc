#include "core/acl/password.h"

#include <set>
#include <string>

#include <gtest/gtest.h>

namespace kvferry::acl::password_test {
namespace {

// As ACL LIST of redis-server shows ">pw".
constexpr std::string_view kHashOfPw =
    "30c952fab122c3f9759f02a6d95c3758b246b4fee239957b2d4fee46e26170c4";

TEST(PasswordHash, IsThatOfAServer) {
  EXPECT_EQ(PasswordHash::of("pw").text(), kHashOfPw);
  EXPECT_EQ(PasswordHash::of("").text(),
            "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855");
  EXPECT_EQ(PasswordHash::parse(kHashOfPw), PasswordHash::of("pw"));
  EXPECT_FALSE(PasswordHash::of("pw") == PasswordHash::of("pW"));
}

TEST(PasswordHash, ReadsNothingElse) {
  std::string digits(kHashOfPw);
  for (const std::string& bad : {std::string(), digits.substr(1), digits + "0"}) {
    EXPECT_FALSE(PasswordHash::parse(bad)) << bad;
  }
  for (const char letter : {'A', 'g', ' ', '\0'}) {
    digits[10] = letter;
    EXPECT_FALSE(PasswordHash::parse(digits)) << digits;
  }
}

TEST(Password, IsMadeOfAsManyDigitsAsBitsNeed) {
  EXPECT_EQ(generate_password(1).size(), 1U);
  EXPECT_EQ(generate_password(5).size(), 2U);
  EXPECT_EQ(generate_password(kGeneratedBitsDefault).size(), 64U);
  EXPECT_EQ(generate_password(kGeneratedBitsMax).size(), 1024U);
  std::set<std::string> made;
  for (int i = 0; i < 100; ++i) {
    made.insert(generate_password(128));
  }
  EXPECT_EQ(made.size(), 100U);
}

}  // namespace
}  // namespace kvferry::acl::password_test

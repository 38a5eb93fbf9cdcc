#include "ring/topology/consistency.h"

#include <gtest/gtest.h>

namespace kvferry::ring::consistency_test {
namespace {

TEST(Consistency, IsFoundInAnyLetterCase) {
  EXPECT_EQ(find_consistency("DC_ONE"), Consistency::DcOne);
  EXPECT_EQ(find_consistency("dc_quorum"), Consistency::DcQuorum);
  EXPECT_EQ(find_consistency("Dc_Safe_Quorum"), Consistency::DcSafeQuorum);
  EXPECT_EQ(find_consistency("DC_EACH_SAFE_QUORUM"), Consistency::DcEachSafeQuorum);
  for (const std::string_view word : {"", "DC_ONE ", "DC_TWO", "QUORUM", "DC_EACH_SAFE"}) {
    EXPECT_FALSE(find_consistency(word).has_value()) << word;
  }
}

}  // namespace
}  // namespace kvferry::ring::consistency_test

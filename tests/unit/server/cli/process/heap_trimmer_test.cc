#include "server/cli/process/heap_trimmer.h"

#include <gtest/gtest.h>

namespace kvferry::cli::heap_trimmer_test {
namespace {

using base::Millis;
using base::Seconds;

TEST(HeapTrimmer, TrimsSoonWhenQuietAndRarelyUnderLoad) {
  EXPECT_EQ(heap_trim_interval(0.01, Millis(1)), Seconds(2));
  EXPECT_EQ(heap_trim_interval(3.5, Millis(1)), Seconds(30));
}

TEST(HeapTrimmer, AnExpensiveTrimIsRepeatedLessOften) {
  EXPECT_EQ(heap_trim_interval(0, Millis(500)), Seconds(50));
}

}  // namespace
}  // namespace kvferry::cli::heap_trimmer_test

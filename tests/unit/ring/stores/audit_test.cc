// Turns the audits on for all tests of the stores, also in a release build.
#include "ring/model/audit.h"

#include <string>

#include <gtest/gtest.h>

#include "ring/stores/resp_text.h"

namespace kvferry::convergence::audit_test {
namespace {

[[maybe_unused]] const bool kIsAudited = are_audits_on = true;

TEST(StoresDeathTest, AuditsAreEvaluated) {
  std::string commands;
  EXPECT_DEATH(append_string_set(commands, "absent", Item()), "does not hold at .*resp_text.cc");
}

}  // namespace
}  // namespace kvferry::convergence::audit_test

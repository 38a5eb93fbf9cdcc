#include "ring/engine/ranges/coordinator/unordered_batch.h"

#include <cstddef>
#include <random>
#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::convergence::unordered_batch_test {
namespace {

using enum Operation::Kind;
using Waves = std::vector<std::vector<std::size_t>>;

TEST(PlanWaves, RunsDifferentKeysTogether) {
  EXPECT_EQ(plan_waves({{.kind = Overwrite, .keys = {"a"}},
                        {.kind = Overwrite, .keys = {"b"}},
                        {.kind = Read, .keys = {"c"}}}),
            (Waves{{0, 1, 2}}));
}

TEST(PlanWaves, RunsOnlyReadsOrSharedUpdatesOfOneKeyTogether) {
  std::vector<Operation> operations;
  for (const Operation::Kind kind : {Overwrite, Overwrite, Update, Update, Update, Read, Read}) {
    operations.push_back({.kind = kind, .keys = {"a"}, .runs_alone = operations.size() == 4});
  }
  EXPECT_EQ(plan_waves(operations), (Waves{{0}, {1}, {2, 3}, {4}, {5, 6}}));
}

TEST(PlanWaves, KeepsTheOrderOfEachKeysRequestsWhenOneOfThemWrites) {
  constexpr std::uint32_t kSeed = 7;
  std::mt19937 random(kSeed);
  const std::vector<Operation> forms = {
      {.kind = Overwrite, .keys = {"a"}},   {.kind = Update, .keys = {"a"}},
      {.kind = Read, .keys = {"a"}},        {.kind = Overwrite, .keys = {"b"}},
      {.kind = Update, .keys = {"b", "a"}}, {.kind = Read, .keys = {"b", "a"}}};
  std::vector<Operation> operations(2'000);
  for (Operation& operation : operations) {
    operation = forms[random() % forms.size()];
  }
  std::size_t count = 0;
  std::size_t after_last_write = 0;
  std::size_t after_last_read = 0;
  for (const std::vector<std::size_t>& wave : plan_waves(operations)) {
    for (const std::size_t position : wave) {
      ++count;
      const bool is_read = operations[position].kind == Read;
      if (operations[position].keys.back() == "a") {
        ASSERT_GE(position,
                  is_read ? after_last_write : std::max(after_last_write, after_last_read))
            << "seed " << kSeed;
        (is_read ? after_last_read : after_last_write) = position + 1;
      }
    }
  }
  EXPECT_EQ(count, operations.size());
}

}  // namespace
}  // namespace kvferry::convergence::unordered_batch_test

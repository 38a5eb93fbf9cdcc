#include "core/acl/rule_list.h"

#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::acl::rule_list_test {
namespace {

TEST(RuleList, BehavesAsAListWithoutRepetitions) {
  constexpr unsigned kSeed = 7;
  std::minstd_rand random(kSeed);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the test must repeat
  RuleList<> list;
  std::vector<std::string> plain;
  for (int step = 0; step < 5000; ++step) {
    const std::string text = std::to_string(random() % 40);
    const bool is_there = std::ranges::count(plain, text) != 0;
    ASSERT_EQ(list.find(text) != nullptr, is_there) << step;
    ASSERT_EQ(list.any_of([&text](const auto& one) { return one.text == text; }), is_there);
    // Phases of growth alternate with phases that empty the list.
    if (step % 1000 >= 600 || random() % 3 == 0) {
      ASSERT_EQ(list.erase(text), std::erase(plain, text) != 0);
    } else {
      list.add(text);
      plain.insert(plain.end(), is_there ? 0 : 1, text);
    }
    RuleList<> fresh;
    std::vector<std::string> listed;
    for (const auto* const one : list.entries()) {
      listed.push_back(one->text);
      fresh.add(one->text);
    }
    ASSERT_EQ(listed, plain) << step;
    ASSERT_EQ(list.empty(), plain.empty());
    ASSERT_TRUE(list == fresh);
  }
}

}  // namespace
}  // namespace kvferry::acl::rule_list_test

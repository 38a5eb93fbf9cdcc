#include "lua/bindings/string_patterns.h"

#include <random>
#include <span>
#include <string>

#include <gtest/gtest.h>

#include "core/base/pattern_matcher.h"
#include "lua/vm.h"
#include "tests/support/lua_patterns.h"

namespace kvferry::lua::string_patterns_test {
namespace {

using std::string_view_literals::operator""sv;

constexpr std::string_view kSubjectPieces[] = {"a", "a", "b",  "ab", "(", ")",    "1",   " ",
                                               "-", "]", "Z^", "%",  "$", "\0"sv, "\xe9"};
constexpr std::string_view kPatternPieces[] = {
    "a",    "a",     "b",      ".",    ".",  "*",  "*",    "+",      "-",          "?",     "(",
    ")",    "()",    "(.-)",   "(a*)", "^",  "$",  "%",    "[",      "]",          "[^",    "%1",
    "%2",   "%0",    "%b",     "%b()", "%f", "%a", "%baa", "[ab]",   "[^a]",       "[a-z]", "[%a-]",
    "[]a]", "%f[a]", "%f[%z]", "%W",   "%]", "1",  "\0"sv, "[a-%]]", "[\xe0-\xff]"};
constexpr std::string_view kReplacementPieces[] = {"x", "%0", "%1", "%1", "%2", "%%", "%"};

std::string draw(std::mt19937& random, std::span<const std::string_view> pieces,
                 unsigned count_max) {
  std::string text;
  for (auto left = random() % (count_max + 1); left != 0; --left) {
    text += pieces[random() % pieces.size()];
  }
  return text;
}

std::string repeated(std::string_view piece, std::size_t count) {
  std::string text;
  for (std::size_t i = 0; i < count; ++i) {
    text += piece;
  }
  return text;
}

testing::AssertionResult is_as_in_lua(test::PatternComparison& comparison,
                                      const test::PatternComparison::Arguments& arguments) {
  const auto [ours, reference] = comparison.run(arguments);
  if (ours == reference) {
    return testing::AssertionSuccess();
  }
  return testing::AssertionFailure()
         << "subject '" << arguments.subject << "', pattern '" << arguments.pattern << "':\n"
         << ours << "but Lua gives\n"
         << reference;
}

/// Runs `code` as a request. Returns its error, or nothing.
std::string error_of(const char* code, std::uint32_t instructions_max) {
  Vm vm(VmLimits{.run_instructions_max = instructions_max}, nullptr);
  EXPECT_EQ(luaL_loadstring(vm.main(), code), LUA_OK);
  const Vm::Run run(vm, vm.main());
  return lua_pcall(vm.main(), 0, 0, 0) == LUA_OK ? "" : std::string(text_at(vm.main(), -1));
}

TEST(StringPatterns, RandomPatternsGiveTheResultsAndErrorsOfLua) {
  const auto seed = static_cast<unsigned>(GTEST_FLAG_GET(random_seed));
  SCOPED_TRACE("seed " + std::to_string(seed));
  std::mt19937 random(seed);
  test::PatternComparison comparison;
  for (int i = 0; i < 20'000; ++i) {
    const std::string subject = draw(random, kSubjectPieces, 8);
    const std::string pattern = draw(random, kPatternPieces, 6);
    const std::string replacement = draw(random, kReplacementPieces, 2);
    const lua_Integer number = static_cast<lua_Integer>(random() % 13) - 5;
    ASSERT_TRUE(is_as_in_lua(comparison, {subject, pattern, replacement, number}));
  }
}

TEST(StringPatterns, EveryEscapeHasTheClassThatItHasInLua) {
  std::string bytes;
  for (int byte = 0; byte < 256; ++byte) {
    bytes.push_back(static_cast<char>(byte));
  }
  test::PatternComparison comparison;
  for (const char letter : bytes) {
    ASSERT_TRUE(is_as_in_lua(comparison, {bytes, std::string{'%', letter, '+'}, "", 1}));
  }
}

TEST(StringPatterns, LimitsAndExtremeArgumentsAreThoseOfLua) {
  test::PatternComparison comparison;
  const std::string subject = repeated("a", 2 * base::kPatternSliceSteps);
  for (const std::string& pattern :
       {repeated("(a)", base::kPatternCapturesMax), repeated("(a)", base::kPatternCapturesMax + 1),
        repeated("a?", base::kPatternChoicesMax - 1), repeated("a?", base::kPatternChoicesMax + 1),
        std::string("^(a-)%1$")}) {
    for (const lua_Integer number : {LUA_MININTEGER, lua_Integer{1}, LUA_MAXINTEGER}) {
      EXPECT_TRUE(is_as_in_lua(comparison, {subject, pattern, "%1", number}));
    }
  }
}

TEST(StringPatterns, TheBudgetStopsEveryFunction) {
  for (const char* code : {
           "(':'):rep(240):match('^(.*):(.*):(.*):(.*):(.*):(.*):v1$')",
           "(':'):rep(240):find('.-:.-:.-:.-:.-:.-:v1')",
           "(':'):rep(240):gsub('.*:.*:.*:.*:.*:.*:v1', '')",
           "for _ in (':'):rep(240):gmatch('.*:.*:.*:.*:.*:.*:v1') do end",
           "('('):rep(1000000):find('%b()')",
           "('a'):rep(1000000):find('a*b')",
           "while true do pcall(string.match, (':'):rep(240), '.*:.*:.*:.*:.*:.*:v1') end",
           "for _ = 1, 1000 do ('a'):rep(400):match('b') end",
       }) {
    EXPECT_NE(error_of(code, 100'000).find("instruction budget"), std::string::npos) << code;
  }
}

TEST(StringPatterns, TheDefaultBudgetAllowsALinearPassOverALargeValue) {
  EXPECT_EQ(
      error_of("assert(#('word '):rep(200000):gsub('%s+', '') == 800000)", kRunInstructionsMax),
      "");
}

}  // namespace
}  // namespace kvferry::lua::string_patterns_test

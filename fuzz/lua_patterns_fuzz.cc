// The pattern functions of scripts give the results and errors of Lua's own.
//
// An input is a pattern, a subject and a replacement, one on each line.
#include "tests/support/lua_patterns.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "fuzz/fuzz_support.h"

namespace {

// Nothing stops Lua's own matcher, so its worst case must be small.
constexpr std::size_t kPatternBytesMax = 16;
constexpr std::size_t kSubjectBytesMax = 12;

std::string_view take_line(std::string_view& rest) {
  const std::string_view line = rest.substr(0, rest.find('\n'));
  rest.remove_prefix(std::min(line.size() + 1, rest.size()));
  return line;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static kvferry::test::PatternComparison comparison;
  const std::string bytes(data, data + size);
  std::string_view rest = bytes;
  const std::string_view pattern = take_line(rest).substr(0, kPatternBytesMax);
  const std::string_view subject = take_line(rest).substr(0, kSubjectBytesMax);
  const auto [ours, reference] = comparison.run({.subject = subject,
                                                 .pattern = pattern,
                                                 .replacement = rest,
                                                 .number = static_cast<lua_Integer>(size % 9) - 3});
  kvferry::fuzz::require(ours == reference);
  return 0;
}

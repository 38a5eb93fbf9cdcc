// ${NAME} in configuration values: the result respects its limit, no error quotes a variable's
// value, and escaping makes any text literal.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "config/syntax/variables.h"
#include "fuzz/fuzz_support.h"

namespace {

constexpr std::size_t kResultBytesMax = 256;

std::string_view look_up(const std::string& name) {
  switch (name.front()) {
    case 'A':
      return "hunter2";
    case 'B':
      return "hunter2 ${A}";
    case 'C':
      return "hunter2\n";
    default:
      return {};
  }
}

std::string escaped(std::string text) {
  for (std::size_t at = text.find("${"); at != std::string::npos; at = text.find("${", at + 3)) {
    text.insert(at, "$");
  }
  return text;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using kvferry::config::expand_variables;
  using kvferry::fuzz::require;
  const std::string text(reinterpret_cast<const char*>(data), size);
  const auto result = expand_variables(text, look_up, kResultBytesMax);
  require(result.text.size() <= kResultBytesMax);
  require((result.error + result.hint).find("hunter2") == std::string::npos);
  const auto literal = expand_variables(escaped(text), look_up, text.size());
  require(literal.error.empty() && literal.text == text);
  return 0;
}

#include "store/script/shebang.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <span>
#include <vector>

#include "core/base/text.h"

namespace kvferry::script {
namespace {

/// These flags concern states that a store is never in.
constexpr std::array<std::string_view, 4> kIdleFlags = {"allow-oom", "allow-stale", "no-cluster",
                                                        "allow-cross-slot-keys"};
constexpr std::string_view kFlagsOption = "flags=";
/// A longer first line is malformed, which bounds the work and the errors.
constexpr std::size_t kShebangBytesMax = 1024;

}  // namespace

Shebang read_shebang(std::string_view body) {
  if (!body.starts_with("#!")) {
    return {.code = body};
  }
  const std::size_t end = body.find('\n');
  if (end > kShebangBytesMax) {
    return {.error = "ERR Invalid script shebang"};
  }
  const std::vector<std::string_view> words = base::split_words(body.substr(0, end));
  if (words.front() != "#!lua") {
    return {.error = "ERR Unexpected engine in script shebang: " + std::string(words.front())};
  }
  Shebang shebang{.writes = Shebang::Writes::Allowed, .code = body.substr(end)};
  for (const std::string_view option : std::span(words).subspan(1)) {
    if (!option.starts_with(kFlagsOption)) {
      return {.error = "ERR Unknown lua shebang option: " + std::string(option)};
    }
    for (std::string_view rest = option.substr(kFlagsOption.size()); !rest.empty();) {
      const std::string_view flag = base::take_until(rest, ",");
      if (flag == "no-writes") {
        shebang.writes = Shebang::Writes::Forbidden;
      } else if (std::ranges::count(kIdleFlags, flag) == 0) {
        return {.error = "ERR Unexpected flag in script shebang: " + std::string(flag)};
      }
    }
  }
  return shebang;
}

}  // namespace kvferry::script

#include "store/script/shebang.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <vector>

#include "core/base/text.h"
#include "core/protocol/resp/inline_words.h"

namespace kvferry::script {
namespace {

/// These flags concern states that a store is never in.
constexpr std::array<std::string_view, 4> kIdleFlags = {"allow-oom", "allow-stale", "no-cluster",
                                                        "allow-cross-slot-keys"};
constexpr std::string_view kFlagsOption = "flags=";
/// A longer first line is malformed, which bounds the work and the errors.
constexpr std::size_t kShebangBytesMax = 1024;

void read_option(std::string_view option, Shebang& shebang) {
  if (!option.starts_with(kFlagsOption)) {
    shebang.error = "ERR Unknown lua shebang option: " + std::string(option);
    return;
  }
  std::string_view rest = option.substr(kFlagsOption.size());
  for (bool has_more = !rest.empty(); has_more && shebang.error.empty();) {
    has_more = rest.find(',') != std::string_view::npos;
    const std::string_view flag = base::take_until(rest, ",");
    if (flag == "no-writes") {
      shebang.writes = Shebang::Writes::Forbidden;
    } else if (std::ranges::count(kIdleFlags, flag) == 0) {
      shebang.error = "ERR Unexpected flag in script shebang: " + std::string(flag);
    }
  }
}

}  // namespace

Shebang read_shebang(std::string_view body) {
  if (!body.starts_with("#!")) {
    return {.code = body};
  }
  const std::size_t end = body.find('\n');
  if (end > kShebangBytesMax) {
    return {.error = "ERR Invalid script shebang"};
  }
  std::string bytes;
  std::vector<resp::WordPlace> places;
  if (!resp::read_inline_words(body.substr(0, end), bytes, places)) {
    return {.error = "ERR Invalid engine in script shebang"};
  }
  if (const std::string engine = bytes.substr(0, places.front().size); engine != "#!lua") {
    return {.error = "ERR Unexpected engine in script shebang: " + engine};
  }
  Shebang shebang{.writes = Shebang::Writes::Allowed, .code = body.substr(end)};
  for (std::size_t i = 1; i < places.size() && shebang.error.empty(); ++i) {
    read_option(std::string_view(bytes).substr(places[i].begin, places[i].size), shebang);
  }
  return shebang;
}

}  // namespace kvferry::script

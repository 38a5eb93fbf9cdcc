// A CPU quota is never 0, only cgroup files are read for it, and a further group never raises it.
//
// The input is a list of files, each ended by '|'. The first is /proc/self/cgroup, and the others
// are served in the order in which they are asked for. An empty one does not exist.
#include "server/runtime/worker/cpu_quota.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <sstream>
#include <string>

#include "fuzz/fuzz_support.h"

namespace {

using kvferry::fuzz::require;

std::optional<std::size_t> quota_of(const std::string& input, const std::string& further_group) {
  std::istringstream files(input);
  return kvferry::runtime::find_cpu_quota(
      [&](const std::string& path) -> std::optional<std::string> {
        std::string text;
        std::getline(files, text, '|');
        if (path == "/proc/self/cgroup") {
          return text + "\n" + further_group;
        }
        require(path.starts_with("/sys/fs/cgroup/"));
        return text.empty() ? std::nullopt : std::optional(text);
      });
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string input(data, data + size);
  if (const auto quota = quota_of(input, "")) {
    require(*quota != 0);
    require(quota_of(input, "0::/other\n").value_or(SIZE_MAX) <= *quota);
  }
  return 0;
}

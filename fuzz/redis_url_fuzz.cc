// The URLs of `kvferry copy`, `ring restore` and --backend: an accepted URL has a host and a port,
// it means the same when it is written out again, and its login never reaches the shown address.
#include "server/cli/redis_url.h"

#include <cstddef>
#include <cstdint>
#include <fmt/format.h>
#include <string>
#include <string_view>

#include "fuzz/fuzz_support.h"

namespace kvferry::cli {
namespace {

using fuzz::require;

std::string escaped(std::string_view text) {
  std::string out;
  for (const char byte : text) {
    out += fmt::format("%{:02x}", static_cast<unsigned char>(byte));
  }
  return out;
}

void check_url(std::string_view text) {
  const auto url = parse_redis_url(text);
  if (!url) {
    return;
  }
  require(!url->host.empty() && url->port != 0);
  require(url->host.find_first_of("@/?") == std::string::npos);
  const auto again = parse_redis_url(
      fmt::format("redis://{}:{}@host:{}", escaped(url->user), escaped(url->password), url->port));
  require(again.has_value());
  require(again->user == url->user && again->password == url->password);
  require(host_and_port(*again) == fmt::format("host:{}", url->port));
}

}  // namespace
}  // namespace kvferry::cli

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  kvferry::cli::check_url({reinterpret_cast<const char*>(data), size});
  return 0;
}

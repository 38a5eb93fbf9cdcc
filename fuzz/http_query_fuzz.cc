// Query strings: decoding never makes a value longer, and any bytes survive a round trip.
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <fmt/format.h>
#include <string>
#include <string_view>

#include "core/protocol/http/query.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  std::string query = "keys=1&key=";
  for (const char byte : bytes) {
    query += fmt::format("%{:02x}", static_cast<std::uint8_t>(byte));
  }
  if (kvferry::http::query_value(bytes, "key").value_or("").size() > size ||
      kvferry::http::query_value(query + "&key=2", "key") != bytes) {
    std::abort();
  }
  return 0;
}

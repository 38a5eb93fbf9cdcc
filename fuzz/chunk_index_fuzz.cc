// The index of a chunked value: an accepted text is within the limits and has one spelling, and
// nothing that is prepended leaves it valid. Any bytes as a key give a chunk key that a server
// reads as one key.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/protocol/memcache/line_check.h"
#include "core/protocol/memcache/request_parser.h"
#include "fuzz/fuzz_support.h"
#include "proxy/route/chunks/chunk_format.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace memcache = kvferry::memcache;
  namespace route = kvferry::route;
  using kvferry::fuzz::require;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto index = route::parse_chunk_index(text)) {
    require(index->count != 0 && index->count <= route::kChunksMax);
    require(route::format_chunk_index(*index) == text);
  }
  require(route::parse_chunk_index(std::string(text) + "1-3-7").has_value() == text.empty());

  const std::string key = route::chunk_key(text, route::kChunksMax - 1, UINT64_MAX);
  const std::string line = "get " + key + "\r\n";
  const auto parsed = memcache::RequestParser({}).parse(line);
  require(parsed.is_done() && parsed.value().key == key);
  require(memcache::find_line_error(parsed.value()).empty());
  return 0;
}

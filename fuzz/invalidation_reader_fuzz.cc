// Checks that the keys of any accepted invalidation read the same after they are written again.
#include "pool/redis/tracking/invalidation_reader.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "fuzz/fuzz_support.h"
#include "protocol/resp/request_writer.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using kvferry::pool::InvalidationKind;
  using kvferry::pool::read_invalidation;
  std::vector<std::string_view> keys;
  if (read_invalidation({reinterpret_cast<const char*>(data), size}, keys) ==
      InvalidationKind::Keys) {
    std::string push = ">2\r\n$10\r\ninvalidate\r\n";
    kvferry::resp::append_request(keys, push);
    std::vector<std::string_view> again;
    kvferry::fuzz::require(read_invalidation(push, again) == InvalidationKind::Keys);
    kvferry::fuzz::require(again == keys);
  }
  return 0;
}

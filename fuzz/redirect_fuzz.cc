// A parsed redirect has a valid slot, views the input, and reads the same when it is written again.
#include "proxy/backend/redirect.h"

#include <cstddef>
#include <cstdint>
#include <string>

#include "fuzz/fuzz_support.h"
#include "proxy/placement/key_hash.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using kvferry::backend::parse_redirect;
  using kvferry::backend::Redirect;
  using kvferry::fuzz::require;
  const std::string input(data, data + size);
  const Redirect redirect = parse_redirect(input);
  require(redirect.slot < kvferry::placement::kSlotCount);
  require(redirect.port == 0 || redirect.names_node());
  require(input.find(redirect.host) != std::string::npos);
  if (redirect.port != 0) {
    const std::string line = "-ASK " + std::to_string(redirect.slot) + " [" +
                             std::string(redirect.host) + "]:" + std::to_string(redirect.port);
    const Redirect again = parse_redirect(line);
    require(again.slot == redirect.slot && again.host == redirect.host &&
            again.port == redirect.port);
  }
  return 0;
}

// Handover messages: a frame that decodes is encoded to the same bytes again.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/takeover/messages.h"
#include "fuzz/fuzz_support.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace takeover = kvferry::takeover;
  const std::string_view frame(reinterpret_cast<const char*>(data), size);
  if (const auto message = takeover::decode(frame)) {
    kvferry::fuzz::require(takeover::encode(*message) == frame);
    const auto payload = takeover::payload_bytes(frame);
    kvferry::fuzz::require(payload && *payload + takeover::kFrameHeaderBytes == size);
  }
  return 0;
}

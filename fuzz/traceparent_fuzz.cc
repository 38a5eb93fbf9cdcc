// The trace context of a peer's frame: an accepted text names valid ids, and composing them again
// gives the same text apart from its flags.
#include "proxy/observe/traceparent.h"

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "fuzz/fuzz_support.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using kvferry::fuzz::require;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto context = kvferry::observe::parse_traceparent(text);
  if (context) {
    require((context->trace_high | context->trace_low) != 0 && context->span != 0);
    const kvferry::observe::Traceparent again = kvferry::observe::compose_traceparent(*context);
    require(text.starts_with(std::string_view(again.data(), again.size() - 2)));
  }
  return 0;
}

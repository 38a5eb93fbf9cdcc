// A client of the Sentinel port: the replies do not depend on how its bytes are divided.
#include "ring/node/sentinel/sentinel_session.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "fuzz/fuzz_support.h"

namespace {

std::string replies_to(std::string_view bytes, std::size_t piece_bytes) {
  const kvferry::convergence::ClientPorts ports{.data = {"host", 1}, .sentinel = {"host", 2}};
  const kvferry::ring::SentinelView::Node own{
      .id = "a", .ports = ports, .is_self = true, .is_serving = true};
  const kvferry::ring::SentinelView view{
      .name = "ring", .own_id = own.id, .nodes = {own, {.id = "b"}}, .primary = own};
  kvferry::ring::SentinelSession session(1);
  std::string out;
  for (std::size_t at = 0; at < bytes.size(); at += piece_bytes) {
    if (!session.feed(bytes.substr(at, piece_bytes), view, out)) {
      return out;
    }
  }
  session.publish("+switch-master", "message", out);
  return out;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  kvferry::fuzz::require(replies_to(bytes, size) == replies_to(bytes, 3));
  return 0;
}

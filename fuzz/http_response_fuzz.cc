// HTTP responses: pieces give what the whole gives. The first byte seeds where the stream is cut.
#include <string>
#include <string_view>

#include "core/protocol/http/response_parser.h"
#include "fuzz/fuzz_support.h"

namespace {

using kvferry::fuzz::PieceSizes;

std::string play(std::string_view stream, PieceSizes sizes) {
  kvferry::http::ResponseParser parser;
  std::string body;
  while (!stream.empty()) {
    const std::size_t size = sizes.next(stream.size());
    if (const auto taken = parser.parse(stream.substr(0, size), body); !taken) {
      return body + taken.error().text();
    }
    stream.remove_prefix(size);
  }
  return body.append(std::to_string(parser.status())).append(parser.may_end() ? "whole" : "cut");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size > 0) {
    const std::string_view stream(reinterpret_cast<const char*>(data) + 1, size - 1);
    kvferry::fuzz::require(play(stream, PieceSizes(0)) == play(stream, PieceSizes(data[0])));
  }
  return 0;
}

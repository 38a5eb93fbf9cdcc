#include "ring/replication/nondeterministic.h"

#include <cstddef>
#include <span>

#include "protocol/resp/words.h"

namespace kvferry::ring {
namespace {

/// Of the count of SPOP: its SREM must not have more words than a node takes in one request.
constexpr std::size_t kPopCountDigitsMax = 6;
constexpr std::size_t kMinIdleTimeWord = 4;

/// Walks the options of XADD or XTRIM, up to the id.
std::string_view stream_refusal(std::span<const std::string_view> args) {
  for (std::size_t at = 2; at + 1 < args.size(); ++at) {
    const auto is = [word = args[at]](std::string_view name) { return resp::is_word(word, name); };
    if (is("*")) {
      return "ERR kvferry: each copy in the ring would choose another id; give one, such as "
             "MILLISECONDS-*";
    }
    if (is("maxlen") || is("minid") || is("limit")) {
      ++at;
      if (args[at] == "~") {
        return "ERR kvferry: each copy in the ring could keep other entries; trim without ~";
      }
      at += args[at] == "=" ? 1U : 0U;
    } else if (!is("nomkstream") && !is("keepref") && !is("delref") && !is("acked")) {
      break;
    }
  }
  return {};
}

}  // namespace

std::string_view divergence_refusal(const redis::Request& request) {
  const std::string_view name = request.command.name;
  const std::span<const std::string_view> args = request.args;
  if (name == "xadd" || name == "xtrim") {
    return stream_refusal(args);
  }
  if ((name == "xclaim" || name == "xautoclaim") && args.size() > kMinIdleTimeWord &&
      args[kMinIdleTimeWord] != "0") {
    return "ERR kvferry: each copy in the ring has its own idle times; find entries with XPENDING, "
           "and claim them with a min-idle-time of 0";
  }
  if (name == "spop" && args.size() > 2 && args[2].size() > kPopCountDigitsMax) {
    return "ERR kvferry: in a ring the count of SPOP must be a number below 1000000";
  }
  return {};
}

}  // namespace kvferry::ring

// What Redis servers send to subscribers: pieces give what the whole gives.
//
// Byte 0 is not used, byte 1 chooses the cuts; the rest is what a server sends.
#include "proxy/pool/redis/pubsub/push_reader.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "fuzz/fuzz_support.h"

namespace kvferry::pool {
namespace {

using fuzz::PieceSizes;
using fuzz::require;

/// A frame; one of no size is what ended the connection.
struct Event {
  PushFrame::Verb verb;
  call::ChannelKind kind;
  std::size_t size_bytes;
  std::string name;
  bool operator==(const Event&) const = default;
};

struct NoLimits {};
NoLimits limits_of(std::uint8_t /*byte*/) {
  return {};
}

class Player {
 public:
  explicit Player(const NoLimits& /*limits*/) {}

  std::vector<Event> play(std::string_view stream, PieceSizes sizes) {
    std::size_t begin = 0;
    std::size_t end = 0;
    while (end < stream.size()) {
      end += sizes.next(stream.size() - end);
      while (begin < end) {
        const std::string_view bytes = stream.substr(begin, end - begin);
        const PushReader::Outcome found = reader_.next(bytes);
        if (found.is_need_more()) {
          break;
        }
        if (found.is_failed()) {
          events_.push_back({.verb = {}, .kind = {}, .size_bytes = 0, .name = {}});
          return events_;
        }
        const PushFrame& frame = found.value();
        require(frame.size_bytes > 0 && frame.size_bytes <= bytes.size());
        require(frame.name.size() < frame.size_bytes);
        events_.push_back({.verb = frame.verb,
                           .kind = frame.kind,
                           .size_bytes = frame.size_bytes,
                           .name = std::string(frame.name)});
        begin += frame.size_bytes;
      }
    }
    return events_;
  }

 private:
  PushReader reader_;
  std::vector<Event> events_;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  fuzz::require_same_in_pieces<Player>(&limits_of, data, size);
  return 0;
}

}  // namespace kvferry::pool

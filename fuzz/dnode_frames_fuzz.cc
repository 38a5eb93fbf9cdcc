// Frames of peers: pieces give what the whole gives, every byte is taken once, and a header that
// was accepted is read again from what is composed of it.
//
// Byte 0 is not used, byte 1 chooses the cuts; the rest is what a peer sends.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/dnode/frame_parser.h"
#include "fuzz/fuzz_support.h"

namespace kvferry::dnode {
namespace {

using fuzz::PieceSizes;
using fuzz::require;
using Found = FrameParser::Found;

void require_readable(const FrameHeader& header) {
  const HeaderText made(header);
  FrameParser parser;
  const FrameParser::Step step = parser.parse(made.text());
  require(step.found == Found::Header && step.taken_bytes == made.text().size());
  require(parser.header() == header);
}

struct NoLimits {};
NoLimits limits_of(std::uint8_t /*byte*/) {
  return {};
}

class Player {
 public:
  explicit Player(const NoLimits& /*limits*/) {}

  /// Headers, payloads and what was wrong, one for each frame.
  std::vector<std::string> play(std::string_view stream, PieceSizes sizes) {
    while (!stream.empty()) {
      std::string_view piece = stream.substr(0, sizes.next(stream.size()));
      stream.remove_prefix(piece.size());
      while (!piece.empty()) {
        const FrameParser::Step step = parser_.parse(piece);
        if (step.found == Found::Bad) {
          frames_.emplace_back(text_of(parser_.error()));
          return frames_;
        }
        require(step.taken_bytes > 0 && step.taken_bytes <= piece.size());
        require(step.found != Found::More || step.taken_bytes == piece.size());
        note(step, piece);
        piece.remove_prefix(step.taken_bytes);
      }
    }
    frames_.push_back(std::to_string(parser_.resync_count()));
    return frames_;
  }

 private:
  void note(const FrameParser::Step& step, std::string_view piece) {
    if (step.found == Found::Header) {
      require_readable(parser_.header());
      frames_.emplace_back(HeaderText(parser_.header()).text());
    } else if (step.found == Found::Payload) {
      require(!step.payload.empty() && fuzz::is_inside(step.payload, piece));
      frames_.back() += step.payload;
    }
  }

  FrameParser parser_;
  std::vector<std::string> frames_;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  fuzz::require_same_in_pieces<Player>(&limits_of, data, size);
  return 0;
}

}  // namespace kvferry::dnode

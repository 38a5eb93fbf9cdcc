// PushReader: cuts what a Redis server sends to a connection that has subscribed: messages, and
// answers to (UN)SUBSCRIBE and PING, in version 2 of the protocol.
//
//   *3 message <channel> <payload>            *3 subscribe <channel> :1        -ERR ...
//   *4 pmessage <pattern> <channel> <payload> *3 unsubscribe <channel> :0      *2 pong <text>
//
// A frame is given whole. Lengths are read once its next part can be there, so a long message that
// comes in many pieces costs no more than a short one.
// Source:    redis.io, "Pub/Sub"; redis-server 7.0.
// Lifetime:  keeps no bytes; the caller gives those again that no frame has taken, with more
// behind. Threads:   one user at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/parsed.h"
#include "call/subscriptions.h"

namespace kvferry::pool {

struct PushFrame {
  enum class Verb : std::uint8_t {
    Message,
    Subscribed,
    Unsubscribed,
    Pong,
    Error,
  };
  std::size_t size_bytes = 0;
  Verb verb = Verb::Error;
  call::ChannelKind kind = call::ChannelKind::Channel;  // Of the first three.
  /// The channel, or pattern, that was subscribed to; of Error the line without its end. A view
  /// into the bytes.
  std::string_view name{};
  std::string_view channel{};  // Of a message that has matched a pattern. A view into the bytes.
};

class PushReader {
 public:
  /// True is a failure: the bytes are no such frame, and nobody knows where one begins.
  using Outcome = base::Parsed<PushFrame, bool>;

  /// Looks at `bytes`, which begin where the last frame ended.
  Outcome next(std::string_view bytes) noexcept;
  /// The next byte is the first of a connection.
  void restart() noexcept { needed_bytes_ = 0; }

 private:
  std::size_t needed_bytes_ = 0;  // Of the frame at hand: fewer than these cannot be it.
};

}  // namespace kvferry::pool

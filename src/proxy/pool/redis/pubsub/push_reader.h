// PushReader parses the RESP2 stream of a subscribed connection into frames: messages, and the
// replies to SUBSCRIBE, UNSUBSCRIBE and PING.
//
//   *3 message <channel> <payload>            *3 subscribe <channel> :1        -ERR ...
//   *4 pmessage <pattern> <channel> <payload> *3 unsubscribe <channel> :0      *2 pong <text>
//
// It returns only complete frames. It parses again only when enough bytes for the next field have
// arrived, so a long message that comes in many pieces costs no more than a short one.
//
// Source: redis.io, "Pub/Sub"; redis-server 7.0.
// Lifetime: the reader copies no bytes. The caller must pass unconsumed bytes again.
// Threads: one at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/base/parsed.h"
#include "core/call/subscriptions.h"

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
  call::ChannelKind kind = call::ChannelKind::Channel;  // Not set for Pong and Error.
  /// The subscribed channel or pattern or, for Error, the line without CRLF. It points into the
  /// input.
  std::string_view name{};
  std::string_view channel{};  // The channel of a pmessage. It points into the input.
};

class PushReader {
 public:
  /// The failure value `true` means that the input is malformed, and the framing is lost.
  using Outcome = base::Parsed<PushFrame, bool>;

  /// `bytes` must start where the last frame ended.
  Outcome next(std::string_view bytes) noexcept;
  /// Resets the reader for a new connection.
  void restart() noexcept { needed_bytes_ = 0; }

 private:
  std::size_t needed_bytes_ = 0;  // A lower bound on the size of the current frame.
};

}  // namespace kvferry::pool

// Converts between Request and the bytes of both protocols, and finds where replies end.
//
// Replies are matched with requests by their order alone, so these functions admit only what keeps
// that order: one whole request that has exactly one reply, and one whole reply.
//
// Threads: an object has one user at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <kvferry/request.h>
#include <kvferry/result.h>
#include <string>
#include <string_view>

#include "core/protocol/memcache/reply_parser.h"
#include "core/protocol/memcache/request_parser.h"
#include "core/protocol/resp/reply_scanner.h"
#include "core/protocol/resp/request_parser.h"

namespace kvferry::embed {

/// Longer messages of a dispatcher are cut.
inline constexpr std::size_t kErrorMessageBytesMax = 1024;

/// What the reply to a request looks like.
struct ReplyShape {
  Protocol protocol = Protocol::Redis;
  memcache::ReplyKind kind = memcache::ReplyKind::Line;  // It matters only for memcached.
};

struct EncodedRequest {
  std::string bytes{};
  ReplyShape reply{};
};

enum class Framing : std::uint8_t { Incomplete, Complete, Malformed };

/// Errors: InvalidInput, and Unsupported for a command that does not have exactly one reply.
Result<EncodedRequest> encode_request(Protocol protocol, const Request& request);

/// Returns true if argument `index` of a Redis request is `word`, in any letter case.
bool has_word(const Request& request, std::size_t index, std::string_view word);
/// Returns false for subscriptions and similar Redis commands.
bool has_one_redis_reply(const Request& request);

/// Returns an error reply. Control characters in `message` become spaces.
std::string error_reply(Protocol protocol, std::string_view message);
/// Returns true if `bytes` are exactly one reply, which for Redis must be of RESP2.
bool is_one_reply(ReplyShape shape, std::string_view bytes);

/// Finds the end of each reply in a stream.
class ReplyFramer {
 public:
  /// `bytes` begin with the reply. After Incomplete, the next call must repeat and extend them.
  /// Only Complete sets `size_bytes`, to the length of the reply.
  Framing scan(ReplyShape shape, std::string_view bytes, std::size_t& size_bytes);

 private:
  Framing scan_redis(std::string_view bytes);
  Framing scan_memcached(std::string_view bytes);

  resp::ReplyScanner redis_;
  memcache::ReplyParser memcached_;
  std::size_t scanned_bytes_ = 0;
};

/// Reads the requests that a pool sends to a backend.
class RequestDecoder {
 public:
  struct Decoded {
    Request request{};
    ReplyShape reply{};
    std::size_t size_bytes = 0;
  };

  explicit RequestDecoder(Protocol protocol);

  /// `bytes` begin with the request. After Incomplete, the next call must repeat and extend them.
  Framing decode(std::string_view bytes, Decoded& decoded);

 private:
  Framing decode_redis(std::string_view bytes, Decoded& decoded);
  Framing decode_memcached(std::string_view bytes, Decoded& decoded);

  Protocol protocol_;
  resp::RequestParser redis_;
  memcache::RequestParser memcached_;
};

}  // namespace kvferry::embed

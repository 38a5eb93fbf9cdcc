#include "server/embed/wire.h"

#include <algorithm>
#include <array>
#include <limits>
#include <strings.h>
#include <utility>
#include <vector>

#include "core/base/text.h"
#include "core/protocol/memcache/line_check.h"
#include "core/protocol/resp/request_writer.h"

namespace kvferry::embed {
namespace {

constexpr std::string_view kLineEnd = "\r\n";
constexpr std::array<std::string_view, 9> kStreamingCommands = {
    "SUBSCRIBE",    "PSUBSCRIBE", "SSUBSCRIBE", "UNSUBSCRIBE", "PUNSUBSCRIBE",
    "SUNSUBSCRIBE", "MONITOR",    "SYNC",       "PSYNC"};

// The sessions have applied the configured limits already, and nothing is streamed here.
constexpr memcache::ParserLimits kWholeMemcachedRequests{.stream_bytes_min =
                                                             memcache::kValueBytesMax + 1};
constexpr resp::ParserLimits kWholeRedisRequests{
    .args_max = std::numeric_limits<std::int32_t>::max(),
    .bulk_bytes_max = std::numeric_limits<std::int64_t>::max() / 2,
    .stream_bytes_min = std::numeric_limits<std::int64_t>::max()};

Error without_one_reply() {
  return {ErrorCode::Unsupported,
          "this command does not have exactly one reply; send it over a network connection"};
}

Result<EncodedRequest> encode_redis(const Request& request) {
  if (!request.data.empty()) {
    return Error{ErrorCode::InvalidInput, "a Redis request has no data block; use an argument"};
  }
  if (!has_one_redis_reply(request)) {
    return without_one_reply();
  }
  const std::vector<std::string_view> words(request.arguments.begin(), request.arguments.end());
  EncodedRequest encoded;
  resp::append_request(words, encoded.bytes);
  return encoded;
}

bool has_one_memcached_reply(const memcache::Request& request) {
  using memcache::Command;
  const Command command = request.command;
  return !request.noreply && !request.quiet &&
         (memcache::has_key(command) || command == Command::Mn || command == Command::Version ||
          command == Command::FlushAll);
}

Result<EncodedRequest> encode_memcached(const Request& request) {
  std::string bytes;
  for (const std::string& word : request.arguments) {
    if (word.empty() || word.find_first_of(std::string_view(" \r\n\0", 4)) != std::string::npos) {
      return Error{ErrorCode::InvalidInput,
                   "each argument of a memcached request must be one word, without line ends"};
    }
    bytes.append(bytes.empty() ? "" : " ").append(word);
  }
  bytes += kLineEnd;
  const bool has_data = memcache::has_value(memcache::find_command(request.arguments.front()));
  if (has_data) {
    bytes.append(request.data).append(kLineEnd);
  }
  memcache::RequestParser parser(kWholeMemcachedRequests);
  const auto parsed = parser.parse(bytes);
  if (!parsed.is_done() || parsed.value().size_bytes != bytes.size() ||
      (!has_data && !request.data.empty()) || !memcache::find_line_error(parsed.value()).empty()) {
    return Error{ErrorCode::InvalidInput,
                 "the memcached request is malformed; check its command, its arguments and the "
                 "length of its data"};
  }
  if (!has_one_memcached_reply(parsed.value())) {
    return without_one_reply();
  }
  // An error line ends a pool's reply, but stands for one key in the reply of a route or a ring.
  if (parsed.value().key_count > 1) {
    return Error{ErrorCode::Unsupported,
                 "the end of a multi-key get's reply cannot be detected after an error; send one "
                 "get per key"};
  }
  const ReplyShape reply{Protocol::Memcached, memcache::reply_kind_of(parsed.value().command)};
  return EncodedRequest{std::move(bytes), reply};
}

std::vector<std::string> words_of(std::string_view line) {
  const std::vector<std::string_view> words = base::split_words(line);
  return {words.begin(), words.end()};
}

}  // namespace

Result<EncodedRequest> encode_request(Protocol protocol, const Request& request) {
  if (request.arguments.empty()) {
    return Error{ErrorCode::InvalidInput, "the request has no command"};
  }
  return protocol == Protocol::Redis ? encode_redis(request) : encode_memcached(request);
}

bool has_word(const Request& request, std::size_t index, std::string_view word) {
  return index < request.arguments.size() && request.arguments[index].size() == word.size() &&
         strncasecmp(request.arguments[index].c_str(), word.data(), word.size()) == 0;
}

bool has_one_redis_reply(const Request& request) {
  if (has_word(request, 0, "CLIENT")) {
    return !has_word(request, 1, "REPLY") && !has_word(request, 1, "TRACKING");
  }
  return std::ranges::none_of(kStreamingCommands,
                              [&](std::string_view name) { return has_word(request, 0, name); });
}

std::string error_reply(Protocol protocol, std::string_view message) {
  std::string reply = protocol == Protocol::Redis ? "-ERR " : "SERVER_ERROR ";
  for (const char byte : message.substr(0, kErrorMessageBytesMax)) {
    reply += static_cast<unsigned char>(byte) < ' ' ? ' ' : byte;
  }
  return reply.append(kLineEnd);
}

bool is_one_reply(ReplyShape shape, std::string_view bytes) {
  if (shape.protocol == Protocol::Redis && bytes.find_first_of("+-:$*") != 0) {
    return false;
  }
  std::size_t size_bytes = 0;
  return ReplyFramer().scan(shape, bytes, size_bytes) == Framing::Complete &&
         size_bytes == bytes.size();
}

Framing ReplyFramer::scan(ReplyShape shape, std::string_view bytes, std::size_t& size_bytes) {
  if (shape.protocol == Protocol::Memcached && scanned_bytes_ == 0) {
    memcached_.start(shape.kind);
  }
  const Framing framing =
      shape.protocol == Protocol::Redis ? scan_redis(bytes) : scan_memcached(bytes);
  if (framing == Framing::Complete) {
    size_bytes = std::exchange(scanned_bytes_, 0);
  }
  return framing;
}

Framing ReplyFramer::scan_redis(std::string_view bytes) {
  using State = resp::ReplyScanner::State;
  const resp::ReplyScanner::Scan scan = redis_.scan(bytes.substr(scanned_bytes_));
  scanned_bytes_ += scan.taken_bytes;
  if (scan.state == State::More) {
    return Framing::Incomplete;
  }
  return scan.state == State::End ? Framing::Complete : Framing::Malformed;
}

Framing ReplyFramer::scan_memcached(std::string_view bytes) {
  while (scanned_bytes_ < bytes.size()) {
    const auto chunk = memcached_.next(bytes.substr(scanned_bytes_));
    if (!chunk.is_done()) {
      return chunk.is_failed() ? Framing::Malformed : Framing::Incomplete;
    }
    scanned_bytes_ += chunk.value().size_bytes;
    if (chunk.value().is_last) {
      return Framing::Complete;
    }
  }
  return Framing::Incomplete;
}

RequestDecoder::RequestDecoder(Protocol protocol)
    : protocol_(protocol), redis_(kWholeRedisRequests), memcached_(kWholeMemcachedRequests) {}

Framing RequestDecoder::decode(std::string_view bytes, Decoded& decoded) {
  return protocol_ == Protocol::Redis ? decode_redis(bytes, decoded)
                                      : decode_memcached(bytes, decoded);
}

Framing RequestDecoder::decode_redis(std::string_view bytes, Decoded& decoded) {
  const auto parsed = redis_.parse(bytes);
  if (!parsed.is_done()) {
    return parsed.is_failed() ? Framing::Malformed : Framing::Incomplete;
  }
  const resp::RequestRun& run = parsed.value();
  decoded = {.size_bytes = run.size_bytes};
  decoded.request.arguments.assign(run.args.begin(), run.args.end());
  return run.args.empty() ? Framing::Malformed : Framing::Complete;
}

Framing RequestDecoder::decode_memcached(std::string_view bytes, Decoded& decoded) {
  const auto parsed = memcached_.parse(bytes);
  if (!parsed.is_done()) {
    return parsed.is_failed() ? Framing::Malformed : Framing::Incomplete;
  }
  const memcache::Request& request = parsed.value();
  decoded = {.request = {words_of(request.line_text()), std::string(request.value)},
             .reply = {Protocol::Memcached, memcache::reply_kind_of(request.command)},
             .size_bytes = request.size_bytes};
  return Framing::Complete;
}

}  // namespace kvferry::embed

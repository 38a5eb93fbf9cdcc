// A MessageMeter finds the end of a Redis or memcached message. Ring nodes need it because the
// length in a frame header may be wrong (core/protocol/dnode/frame.h).
//
// Lifetime: a meter copies no bytes, so a parsed request points into the caller's input.
// Threads: one at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "core/protocol/memcache/any_reply_parser.h"
#include "core/protocol/memcache/request_parser.h"
#include "core/protocol/resp/reply_scanner.h"
#include "core/protocol/resp/request_parser.h"

namespace kvferry::ring {

class MessageMeter {
 public:
  enum class State : std::uint8_t { More, Complete, Bad };
  struct Measure {
    State state = State::More;
    std::size_t size_bytes = 0;  // Set if the state is Complete.
  };

  /// `bytes` must start at the message, and include all bytes of the previous call. After Complete
  /// or Bad, the next call starts a new message.
  virtual Measure measure(std::string_view bytes) = 0;
  /// Makes the next call start a new message.
  virtual void restart() = 0;

 protected:
  ~MessageMeter() = default;
};

class RedisReplyMeter final : public MessageMeter {
 public:
  Measure measure(std::string_view bytes) override;
  void restart() override { *this = RedisReplyMeter(); }

 private:
  resp::ReplyScanner scanner_;
  std::size_t seen_bytes_ = 0;
};

/// Measures memcached's replies to all requests except `stats` and `version`.
class MemcacheReplyMeter final : public MessageMeter {
 public:
  MemcacheReplyMeter() noexcept { parser_.start(true); }
  Measure measure(std::string_view bytes) override;
  void restart() override { *this = MemcacheReplyMeter(); }

 private:
  memcache::AnyReplyParser parser_;
  std::size_t seen_bytes_ = 0;
};

/// Measures Redis requests, both arrays and inline commands.
class RedisRequestMeter final : public MessageMeter {
 public:
  RedisRequestMeter() noexcept : parser_(limits()) {}
  Measure measure(std::string_view bytes) override;
  void restart() override { parser_ = resp::RequestParser(limits()); }

  /// Returns the arguments of the last complete request.
  std::span<const std::string_view> args() const noexcept { return run_.args; }
  bool is_inline() const noexcept { return run_.is_inline; }

 private:
  static resp::ParserLimits limits() noexcept;

  resp::RequestParser parser_;
  resp::RequestRun run_;
};

/// Measures memcached requests, both text and meta.
class MemcacheRequestMeter final : public MessageMeter {
 public:
  MemcacheRequestMeter() noexcept : parser_(limits()) {}
  Measure measure(std::string_view bytes) override;
  void restart() override { parser_ = memcache::RequestParser(limits()); }

  /// Returns the last complete request.
  const memcache::Request& request() const noexcept { return request_; }

 private:
  static memcache::ParserLimits limits() noexcept;

  memcache::RequestParser parser_;
  memcache::Request request_;
};

}  // namespace kvferry::ring

// MessageMeter: finds where a message of the store's protocol ends. Nodes of a ring need it, since
// the length that stands before a message may be wrong (protocol/dnode/frame.h).
//
// Lifetime:  keeps no bytes; what it tells of a request are views of those it was given.
// Threads:   one user at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "protocol/memcache/any_reply_parser.h"
#include "protocol/memcache/request_parser.h"
#include "protocol/resp/reply_scanner.h"
#include "protocol/resp/request_parser.h"

namespace kvferry::ring {

class MessageMeter {
 public:
  enum class State : std::uint8_t { More, Complete, Bad };
  struct Measure {
    State state = State::More;
    std::size_t size_bytes = 0;  // Of a message that is complete.
  };

  /// `bytes` begin with the message, and are as many as before or more. After anything but More the
  /// next call begins another message.
  virtual Measure measure(std::string_view bytes) = 0;
  /// The next call begins another message.
  virtual void restart() = 0;

 protected:
  ~MessageMeter() = default;
};

/// Replies of Redis.
class RedisReplyMeter final : public MessageMeter {
 public:
  Measure measure(std::string_view bytes) override;
  void restart() override { *this = RedisReplyMeter(); }

 private:
  resp::ReplyScanner scanner_;
  std::size_t seen_bytes_ = 0;
};

/// Replies of memcached, to requests of all kinds but `stats` and `version`.
class MemcacheReplyMeter final : public MessageMeter {
 public:
  MemcacheReplyMeter() noexcept { parser_.start(true); }
  Measure measure(std::string_view bytes) override;
  void restart() override { *this = MemcacheReplyMeter(); }

 private:
  memcache::AnyReplyParser parser_;
  std::size_t seen_bytes_ = 0;
};

/// Requests of Redis clients: arrays, and single lines of words.
class RedisRequestMeter final : public MessageMeter {
 public:
  RedisRequestMeter() noexcept : parser_(limits()) {}
  Measure measure(std::string_view bytes) override;
  void restart() override { parser_ = resp::RequestParser(limits()); }

  /// Of the request that was complete last.
  std::span<const std::string_view> args() const noexcept { return run_.args; }
  bool is_inline() const noexcept { return run_.is_inline; }

 private:
  static resp::ParserLimits limits() noexcept;

  resp::RequestParser parser_;
  resp::RequestRun run_;
};

/// Requests of memcached clients, text and meta.
class MemcacheRequestMeter final : public MessageMeter {
 public:
  MemcacheRequestMeter() noexcept : parser_(limits()) {}
  Measure measure(std::string_view bytes) override;
  void restart() override { parser_ = memcache::RequestParser(limits()); }

  /// The one that was complete last.
  const memcache::Request& request() const noexcept { return request_; }

 private:
  static memcache::ParserLimits limits() noexcept;

  memcache::RequestParser parser_;
  memcache::Request request_;
};

}  // namespace kvferry::ring

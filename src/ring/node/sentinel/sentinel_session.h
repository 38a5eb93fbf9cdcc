// SentinelSession: one client's conversation in the protocol of Redis Sentinel, without a socket.
//
// Source:  redis.io, "Sentinel client spec"; redis-sentinel 7.0 for the fields and errors.
// Threads: one.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "core/protocol/resp/reply_writer.h"
#include "core/protocol/resp/request_parser.h"
#include "ring/node/sentinel/sentinel_view.h"

namespace kvferry::ring {

inline constexpr std::uint32_t kSentinelWordsMax = 64;
inline constexpr std::uint64_t kSentinelWordBytesMax = 1024;
inline constexpr std::size_t kSentinelSubscriptionsMax = 64;

class SentinelSession {
 public:
  explicit SentinelSession(std::int64_t id) noexcept : id_(id) {}

  /// Appends the replies to the requests that `bytes` completes. Returns false if the connection
  /// must be closed after them, and must not be called again then.
  bool feed(std::string_view bytes, const SentinelView& view, std::string& out);
  /// Appends a message for each subscription that matches `channel`.
  void publish(std::string_view channel, std::string_view message, std::string& out) const;
  std::uint64_t request_count() const noexcept { return request_count_; }
  /// Whether the client has yet to finish its first request, or one that it has begun.
  bool awaits_request() const noexcept { return request_count_ == 0 || !input_.empty(); }

 private:
  using Words = std::span<const std::string_view>;

  bool is_subscribed() const { return !names_.front().empty() || !names_.back().empty(); }
  void run(Words words, const SentinelView& view, std::string& out);
  void hello(Words words, std::string& out);
  void client(Words words, resp::ReplyWriter& reply);
  /// `verb` is one of the four commands, in lower case.
  void change_subscriptions(std::string_view verb, Words names, resp::ReplyWriter& reply);

  std::int64_t id_;
  resp::RequestParser parser_{
      {.args_max = kSentinelWordsMax, .bulk_bytes_max = kSentinelWordBytesMax}};
  std::string input_;
  std::uint64_t request_count_ = 0;
  std::string client_name_;
  resp::Version version_ = resp::Version::Two;
  std::array<std::set<std::string>, 2> names_;  // The channels, and the patterns.
  bool has_quit_ = false;
};

}  // namespace kvferry::ring

// RedisConnection: a blocking RESP2 connection, for commands that ask a server before they act.
//
// Errors:  After a failure the connection sends nothing, each reply is empty, and error() has the
//          first cause. No text contains the password.
// Threads: one.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/clock.h"
#include "core/base/fd.h"
#include "core/base/result.h"

namespace kvferry::cli {

/// The server may be silent for this long.
inline constexpr base::Seconds kRedisSourceTimeout{30};

struct RedisUrl {
  std::string host{};
  std::uint16_t port = 6379;
  std::string user{};
  std::string password{};
  std::optional<std::uint16_t> database{};
};

/// Sets the user and password of `url` from "[USER:]PASSWORD". Returns false for a wrong escape.
bool read_url_login(std::string_view login, RedisUrl& url);

/// Parses redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]. The scheme may also be valkey.
base::Result<RedisUrl> parse_redis_url(std::string_view text);

class RedisConnection {
 public:
  /// Connects and logs in.
  explicit RedisConnection(const RedisUrl& url, base::Seconds timeout = kRedisSourceTimeout);

  /// Does nothing if `url` has no login.
  void log_in(const RedisUrl& url);

  /// Commands that are appended here are sent by the next receive().
  std::string& output() noexcept { return output_; }
  std::string receive();
  std::string call(std::initializer_list<std::string_view> words);

  void fail(std::string cause);
  /// Fails because of the server's reply to `subject`.
  void reject(std::string_view subject, std::string_view reply);
  const std::string& error() const noexcept { return error_; }
  bool is_sound() const noexcept { return error_.empty(); }

 private:
  void connect(const RedisUrl& url, base::Seconds silence_max);
  void flush();
  void fill();
  void fail_for(int error_number);

  base::Fd socket_;
  std::string output_;
  std::string input_;
  std::size_t taken_bytes_ = 0;  // Of `input_`.
  std::string error_;
};

}  // namespace kvferry::cli

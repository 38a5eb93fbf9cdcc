// RedisConnection: a blocking connection to a Redis server, for commands that have no event loop.
//
// It reads while it sends, so a long pipeline cannot deadlock with a server that stops reading.
//
// Errors:  After a failure the connection sends nothing, each reply is empty, and error() has the
//          first cause. No text contains the password.
// Threads: one.
#pragma once

#include <cstddef>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "server/cli/client_socket.h"
#include "server/cli/redis_url.h"

namespace kvferry::cli {

inline constexpr std::size_t kRedisReplyBytesMax = std::size_t{2} << 30;

struct RedisConnectionOptions {
  SocketOptions socket{};
  std::string password_variable = "REDISCLI_AUTH";  // Errors about the login name it.
};

class RedisConnection {
 public:
  /// Connects and logs in.
  RedisConnection(const RedisUrl& url, const RedisConnectionOptions& options);

  /// Does nothing if `url` has no login.
  void log_in(const RedisUrl& url);

  /// Commands that are appended here are sent by the next send_some() or receive().
  std::string& output() noexcept { return output_; }
  /// Sends as much as the socket takes without waiting.
  void send_some();
  std::string receive();
  /// Skips a reply above `bytes_max` in constant memory, and then returns nothing.
  std::optional<std::string> receive_at_most(std::size_t bytes_max);
  std::string call(std::initializer_list<std::string_view> words);
  /// Returns whether a reply or a push has begun to arrive. It does not wait.
  bool has_input();

  void fail(std::string cause);
  /// Says why `reply` is no answer to `subject`.
  std::string rejection(std::string_view subject, std::string_view reply) const;
  void reject(std::string_view subject, std::string_view reply) { fail(rejection(subject, reply)); }
  const std::string& error() const noexcept { return error_; }
  bool is_sound() const noexcept { return error_.empty(); }

 private:
  void await_input();

  ClientSocket socket_;
  std::string password_variable_;
  std::string output_;
  std::size_t sent_bytes_ = 0;  // Of `output_`.
  std::string input_;
  std::size_t received_bytes_ = 0;  // Of `input_`.
  std::size_t taken_bytes_ = 0;     // The received bytes that the reply scanner has consumed.
  bool may_need_tls_;               // The connection is plain, and has received nothing yet.
  std::string send_error_;
  std::string error_;
};

}  // namespace kvferry::cli

// CommandConnection: one connection on which kvferry sends its own commands to a Redis or memcached
// server. It connects, logs in, sends a pipeline, and delivers whole replies and pushes.
//
//   Live --on_failure runs, and the owner calls abandon()--> Abandoned
//
// The owner divides its commands into groups, and receives the replies of each group together. The
// login is a pool's Greeting, so it succeeds wherever a Link's does. Commands follow it without
// waiting for its replies. A connection is used once; ServerSession reconnects.
//
// Lifetime: no callback runs within a call to the connection, except fail_groups(). Any other
//           callback may destroy it, which ends the replies that the callback has received.
// Threads:  that of the loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/callback.h"
#include "core/base/result.h"
#include "core/net/loop.h"
#include "core/protocol/memcache/any_reply_parser.h"
#include "core/protocol/resp/reply_scanner.h"
#include "proxy/backend/dialer.h"
#include "proxy/backend/greeting.h"

namespace kvferry::backend {

/// How to reach one server and log in to it.
struct Endpoint {
  net::Address address{};    // Unset while the host name has no address.
  net::TlsContextPtr tls{};  // Null for plain text.
  std::string host{};        // The name that TLS verifies.
  Greeting greeting{};
  Protocol protocol = Protocol::Redis;

  /// Returns whether a connection to `other` would have the same address, TLS settings and login.
  bool is_like(const Endpoint& other) const;
};

/// The whole replies to one group of commands. They are valid only during the callback.
struct Replies {
  std::span<const std::string_view> all{};
  bool is_lost = false;  // The connection has ended, and the commands may or may not have run.

  /// Removes the first reply and returns it. There must be one.
  std::string_view next() noexcept {
    const std::string_view first = all.front();
    all = all.subspan(1);
    return first;
  }
};

/// Returns the first line of a reply, shortened for use in a log message.
std::string_view first_line(std::string_view reply) noexcept;
/// Returns first_line() in quotation marks.
std::string quote_reply(std::string_view reply);

/// Empties a reusable buffer, and frees it if it has grown large.
inline void recycle(std::string& buffer) {
  constexpr std::size_t kBytesKept = std::size_t{256} * 1024;
  if (buffer.capacity() > kBytesKept) {
    std::string().swap(buffer);
  }
  buffer.clear();
}

/// Returns the extra time that a server gets to handle `bytes` of values.
constexpr base::Millis time_for_bytes(std::uint64_t bytes) noexcept {
  constexpr std::uint64_t kBytesPerMilli = 4096;
  return base::Millis(static_cast<std::int64_t>(bytes / kBytesPerMilli));
}

class CommandConnection final : private DialerOwner {
 public:
  using OnReplies = base::Callback<void(Replies)>;
  /// The receiver must destroy or abandon() the connection. The code is Refused for the login,
  /// InvalidInput for an unusable reply, TimedOut, Exhausted without a descriptor, or else System.
  using OnFailure = base::Delegate<void(const base::Error& error)>;
  /// Receives RESP3 pushes, RESP2 channel messages, and any reply that no group expects.
  using OnPush = base::Delegate<void(std::string_view push)>;

  struct Setup {
    OnFailure on_failure;
    OnPush on_push{};  // Without it, a reply that no group expects is a failure.
    /// The longest wait while groups are outstanding. Without one, a reply may take any time.
    std::optional<base::Millis> timeout{};
    /// If set, it applies until the connection is made, and `timeout` starts only then.
    std::optional<base::Millis> connect_timeout{};
    /// The timeout limits the server's silence rather than the time to the last reply.
    bool limits_silence = false;
    std::size_t input_bytes_max = 0;  // For the replies of one group together, or one push.
  };

  /// `loop`, and the objects to which the callbacks of `setup` are bound, must outlive the
  /// connection.
  CommandConnection(net::Loop& loop, const Setup& setup);
  CommandConnection(const CommandConnection&) = delete;
  CommandConnection& operator=(const CommandConnection&) = delete;
  virtual ~CommandConnection() = default;

  /// Starts connecting. It must be called once, and before send().
  void connect(const Endpoint& endpoint);
  /// Reports `error` to on_failure later, instead of connecting.
  void fail_soon(base::Error error);
  /// Queues whole commands.
  void send(std::string_view commands);
  /// Ends a group of `count` commands, which may be none. `done` runs once the connection is made,
  /// after the callbacks of all earlier groups. `extra_time` is added to the timeout.
  void expect(std::size_t count, base::Millis extra_time, OnReplies done);

  void set_timeout(std::optional<base::Millis> timeout);
  /// Pausing applies back-pressure to a server that sends pushes.
  void set_paused(bool is_paused) noexcept;
  /// Stops sending, and discards all input. With `lingers` the socket stays open, because the
  /// server may still execute what it has received, and only its close proves that this is over.
  void abandon(bool lingers) noexcept;
  /// Reports the outstanding groups of an abandoned connection as lost.
  void fail_groups();
  /// Asks the server to close an abandoned connection, and returns whether it is closed.
  bool wind_down() noexcept;

  bool has_connected() const noexcept { return has_connected_; }
  /// Returns the first line of the reply that has caused the failure, or an empty text.
  const std::string& refusal() const noexcept { return refusal_; }

 private:
  using Framing = resp::ReplyScanner::State;
  struct Group {
    std::size_t count = 0;
    base::Millis extra_time{0};
    OnReplies done{};
  };

  void on_connected() override;
  void on_data(std::string_view bytes) override;
  void on_end() override;
  void on_closed(int error) override;
  void on_wait_over() override { on_wake(); }
  void on_too_slow() override { on_wake(); }
  void on_wake() override;
  void on_task();

  void deliver();
  /// Takes the next reply from input_, and returns false if it is incomplete. Like
  /// complete_group(), it may destroy this object.
  bool take_reply();
  void take_login_reply(std::string_view reply);
  bool has_complete_group() const noexcept {
    return has_connected_ && !groups_.empty() && spans_.size() == groups_.front().count;
  }
  void complete_group();
  /// These advance `scanned_` through the reply that begins at `reply_begin_`.
  Framing frame_redis();
  Framing frame_memcached();
  std::optional<base::Millis> current_timeout() const noexcept {
    return !has_connected_ && setup_.connect_timeout ? setup_.connect_timeout : setup_.timeout;
  }
  void arm_timer();
  void fail(base::ErrorCode code, std::string reason, std::string_view reply = {});

  net::Loop& loop_;
  Setup setup_;
  Dialer dialer_;
  net::Task task_;
  std::optional<base::Error> early_error_;  // Set by fail_soon().
  std::string refusal_;
  /// deliver() watches this to notice that a callback has destroyed the connection.
  std::shared_ptr<bool> lifetime_ = std::make_shared<bool>();
  bool is_redis_ = true;
  bool is_live_ = true;
  bool has_connected_ = false;
  bool has_replied_ = false;  // A server that rejects the connection says so in its first reply.
  bool is_half_closed_ = false;
  bool has_forgiven_pause_ = false;

  std::vector<Greeting::Step> login_steps_;  // Those that are still unanswered.
  std::deque<Group> groups_;
  std::size_t sent_bytes_ = 0;  // Of the group that is being composed.
  base::Millis extra_time_{0};  // The sum over groups_.
  base::SteadyTime waiting_since_{};

  std::string input_;
  std::size_t group_begin_ = 0;  // Three ascending offsets in input_.
  std::size_t reply_begin_ = 0;
  std::size_t scanned_ = 0;
  /// The offset from group_begin_ and the size of each reply of the first group.
  std::vector<std::pair<std::size_t, std::size_t>> spans_;
  std::vector<std::string_view> replies_;
  resp::ReplyScanner redis_scanner_;
  memcache::AnyReplyParser memcached_parser_;
};

}  // namespace kvferry::backend

// ServerConnection: one connection to a Redis or memcached server, used as a Channel.
//
//   Live --timeout, bad reply or abandon()--> Abandoned --the server closes--> Dead
//     \--the server closes, or the connection fails-------------------------->/
//
// An abandoned connection discards its input. It stays open because the server may still execute
// what it has received, and only the server's close proves that this is over.
//
// Lifetime: it must not be destroyed within one of its own callbacks.
// Threads:  that of the engine.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/delegate.h"
#include "convergence/stores/channel.h"
#include "net/loop.h"
#include "protocol/memcache/any_reply_parser.h"
#include "protocol/resp/reply_scanner.h"

namespace kvferry::convergence {

/// How to reach one server of a pool.
struct Endpoint {
  net::Address address{};  // Unset while the host name has no address.
  net::TlsContextPtr tls{};
  std::string host{};
  std::string user{};
  std::string password{};
  bool is_redis = true;
  base::Millis connect_timeout{1000};
  std::optional<base::Millis> timeout{};  // Without one, a reply may take any time.
};

/// Starts connecting. Returns null and sets `problem` if that fails at once.
net::StreamPtr connect_to(net::Loop& loop, const Endpoint& endpoint, net::StreamHandler& handler,
                          std::string& problem);

/// The extra time that a server gets to handle `bytes` of values.
constexpr base::Millis time_for_bytes(std::uint64_t bytes) noexcept {
  constexpr std::uint64_t kBytesPerMilli = 4096;
  return base::Millis(static_cast<std::int64_t>(bytes / kBytesPerMilli));
}

class ServerConnection final : public Channel, private net::StreamHandler {
 public:
  /// Reports a failure of a live connection. The owner responds with abandon() and fail_groups().
  using OnFailure = base::Delegate<void(std::string_view reason)>;

  ServerConnection(net::Loop& loop, const Endpoint& endpoint, OnFailure on_failure);
  virtual ~ServerConnection() = default;

  void send(std::string_view commands) override;
  void expect(std::size_t count, base::Millis extra_time, OnReplies done) override;

  void set_timeout(std::optional<base::Millis> timeout);
  /// From now on nothing is sent, and every group is lost.
  void abandon() noexcept;
  /// Runs the callbacks of the outstanding groups. The connection must not be live.
  void fail_groups();
  /// Asks the server to close an abandoned connection, and returns whether it is dead.
  bool wind_down() noexcept;
  /// Closes an abandoned connection without waiting for the server.
  void drop() noexcept { stream_.reset(); }

 private:
  struct Group {
    std::size_t count = 0;
    base::Millis extra_time{0};
    OnReplies done{};
  };
  enum class Framing : std::uint8_t { More, End, Bad };

  void on_connected() override;
  void on_data(std::string_view bytes) override;
  void on_end() override;
  void on_closed(int error) override;
  void on_task();
  void on_timer();

  void deliver();
  void complete_group();
  /// These advance `scanned_` through the reply that begins at `begin`.
  Framing frame_redis();
  Framing frame_memcached(std::size_t begin);
  void arm_timer();
  void fail(std::string_view reason);

  net::Loop& loop_;
  const OnFailure on_failure_;
  const bool is_redis_;
  std::optional<base::Millis> timeout_;
  std::string connect_problem_;
  net::StreamPtr stream_;
  net::Task task_;
  net::Timer timer_;
  bool is_live_ = true;
  bool is_connected_ = false;
  bool is_half_closed_ = false;

  std::deque<Group> groups_;
  std::size_t sent_bytes_ = 0;  // Of the group that is being composed.
  base::Millis extra_time_{0};  // The sum over groups_.
  base::SteadyTime progress_at_{};
  base::SteadyTime timer_due_{};
  bool has_forgiven_pause_ = false;

  std::string input_;
  std::size_t group_begin_ = 0;  // Offsets in input_.
  std::size_t scanned_ = 0;
  std::vector<std::size_t> ends_;  // Of the first group's replies, counted from group_begin_.
  std::vector<std::string_view> replies_;
  resp::ReplyScanner redis_scanner_;
  memcache::AnyReplyParser memcached_parser_;
};

}  // namespace kvferry::convergence

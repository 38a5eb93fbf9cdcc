// InvalidationFeed: the connection on which one Redis server reports every changed key to a worker.
//
//   Down --timer--> Connecting --CLIENT TRACKING ON BCAST accepted--> Up
//     ^------------------'-- refused, closed, silent, malformed -------'
//
// A connection that only listens would never notice a dead server, so the feed sends PING.
//
// Lifetime:  the host outlives the feed, and does not destroy it from one of its calls.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "backend/backoff.h"
#include "backend/greeting.h"
#include "backend/resp_reader.h"
#include "base/clock.h"
#include "net/address.h"
#include "net/loop.h"
#include "net/stream.h"
#include "net/timer.h"
#include "net/tls_context.h"
#include "placement/server_options.h"

namespace kvferry::pool {

/// The interval between two PINGs of a feed.
inline constexpr base::Millis kInvalidationPingInterval{1000};
/// A feed counts as lost after this many intervals without a byte.
inline constexpr std::uint32_t kInvalidationSilentIntervalsMax = 3;
/// A larger message ends the connection, which invalidates everything.
inline constexpr std::size_t kInvalidationBytesMax = std::size_t{32} << 20;

class InvalidationFeed final : public net::StreamHandler {
 public:
  class Host {
   public:
    virtual void on_feed_keys(std::span<const std::string_view> keys) = 0;
    /// The server was flushed, or the feed has stopped working.
    virtual void on_feed_reset() = 0;
    /// An attempt to connect has ended; is_up() and refusal() have its result.
    virtual void on_feed_attempt(InvalidationFeed& feed) = 0;

   protected:
    ~Host() = default;
  };

  struct Setup {
    placement::ServerOptions server;
    net::Address address;  // Unset while the server has no address.
    net::TlsContextPtr tls;
    backend::Greeting greeting;  // It must select RESP3.
    base::Millis connect_timeout;
    base::Millis backoff_min;
    base::Millis backoff_max;
  };

  /// Connects in a later event-loop iteration, and again after each failure.
  InvalidationFeed(Host& host, net::Loop& loop, Setup setup);
  InvalidationFeed(const InvalidationFeed&) = delete;
  InvalidationFeed& operator=(const InvalidationFeed&) = delete;

  /// Adopts `setup` and returns true, unless it describes a different connection.
  bool try_keep(const Setup& setup);
  const placement::ServerOptions& server() const { return setup_.server; }
  bool is_up() const { return state_ == State::Up; }
  bool has_tried() const { return has_tried_; }
  /// Returns the server's error if it has refused tracking in the last attempt.
  const std::string& refusal() const { return refusal_; }

  // net::StreamHandler
  void on_connected() override {}
  void on_data(std::string_view bytes) override;
  void on_end() override { fail(); }
  void on_closed(int /*error*/) override { fail(); }

 private:
  enum class State : std::uint8_t { Down, Connecting, Up };

  void connect();
  bool take_frames();
  bool take_setup_reply(std::string_view reply);
  bool take_push(std::string_view push);
  void fail();
  void on_timer();

  Host& host_;
  net::Loop& loop_;
  Setup setup_;
  net::StreamPtr stream_;
  backend::RespReader reader_;
  std::string input_;           // It begins with an incomplete frame.
  std::size_t read_bytes_ = 0;  // How much of that frame the reader has returned.
  std::vector<std::string_view> keys_;
  std::string refusal_;
  net::Timer timer_;  // Down: the next attempt. Connecting: its deadline. Up: the next PING.
  backend::Backoff backoff_;
  std::uint32_t silent_intervals_ = 0;
  std::uint8_t setup_replies_ = 0;
  State state_ = State::Down;
  bool has_tried_ = false;
};

}  // namespace kvferry::pool

// InvalidationFeed: the connection on which one Redis server reports every changed key to a worker.
//
// The feed is up once the server has accepted CLIENT TRACKING ON BCAST. A connection that only
// listens would never notice a dead server, so the feed sends PING once a second.
//
// Source:   redis.io, "Client-side caching reference"; redis-server 7.0.
// Lifetime: the host outlives the feed, and does not destroy it from one of its calls.
// Threads:  one worker.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/backend/server_session.h"
#include "proxy/pool/snapshot.h"

namespace kvferry::pool {

/// Everything means that the server was flushed.
enum class InvalidationKind : std::uint8_t { Keys, Everything, OtherPush, Malformed };

/// Reads `push`, one complete RESP3 push. For Keys, `keys` is set to views into it.
InvalidationKind read_invalidation(std::string_view push, std::vector<std::string_view>& keys);

class InvalidationFeed final : private backend::SessionHost {
 public:
  class Host {
   public:
    /// Reports changed keys. The views are valid only during the call.
    virtual void on_feed_keys(std::span<const std::string_view> keys) = 0;
    /// The server was flushed, or the feed has stopped working.
    virtual void on_feed_reset() = 0;
    /// An attempt to connect has ended; is_up() and refusal() have its result.
    virtual void on_feed_attempt(InvalidationFeed& feed) = 0;

   protected:
    ~Host() = default;
  };

  /// Connects to server `index` of `pool` in a later event-loop iteration, and after each failure.
  InvalidationFeed(Host& host, net::Loop& loop, const PoolSnapshot& pool, std::size_t index);
  virtual ~InvalidationFeed() = default;

  /// Adopts the settings of that server and returns true, unless it needs a different connection.
  bool try_keep(const PoolSnapshot& pool, std::size_t index);
  const placement::ServerOptions& server() const { return server_; }
  bool is_up() const { return is_up_; }
  bool has_tried() const { return has_tried_; }
  /// Returns the server's error if it has refused tracking in the last attempt.
  const std::string& refusal() const { return refusal_; }

 private:
  void on_session_started() override;
  void on_check_due() override;
  void on_session_closed(std::string_view reason) override;
  /// Returns whether the reply has the RESP type `type`. Any other reply closes the session.
  bool accept(backend::Replies replies, char type);
  void on_push(std::string_view push);

  Host& host_;
  placement::ServerOptions server_;
  backend::ServerSession session_;
  std::vector<std::string_view> keys_;
  std::string refusal_;
  bool is_up_ = false;
  bool has_tried_ = false;
  bool awaits_pong_ = false;
};

}  // namespace kvferry::pool

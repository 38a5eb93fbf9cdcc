// SentinelServer: the port `sentinel_listen` and its connections.
//
// The port needs no password, and its connections count as clients of the process. It therefore
// bounds their number, and closes the one that has been idle longest to admit a new one.
//
// Threads: the control thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>

#include "core/base/clock.h"
#include "core/base/result.h"
#include "core/net/loop.h"
#include "ring/node/sentinel/sentinel_events.h"
#include "ring/node/sentinel/sentinel_view.h"

namespace kvferry::ring {

/// A client that leaves more of its replies unread is closed.
inline constexpr std::size_t kSentinelOutputBytesMax = std::size_t{1} << 20;
/// A client has this long for its first request, including the TLS handshake, and for each later
/// one from its first byte.
inline constexpr base::Millis kSentinelRequestTimeMax{10'000};

class SentinelHost {
 public:
  /// Returns false if the port may not have another client beside its `present` ones. Each success
  /// is followed by one on_client_left().
  virtual bool admit_client(std::size_t present) = 0;
  virtual void on_client_left() = 0;
  /// Returns the context for a new client, or null without TLS.
  virtual net::TlsContextPtr client_tls() = 0;

 protected:
  ~SentinelHost() = default;
};

class SentinelServer final : private net::AcceptHandler {
 public:
  /// `host` and `loop` must outlive the server. It closes every connection until follow() has
  /// given it a primary.
  SentinelServer(SentinelHost& host, net::Loop& loop);
  SentinelServer(const SentinelServer&) = delete;
  SentinelServer& operator=(const SentinelServer&) = delete;
  ~SentinelServer();

  base::Result<void> listen(const net::Address& address);
  void stop_listening() noexcept { listener_.reset(); }
  /// Answers by `view` from now on, and publishes what has changed. Call it several times a second.
  void follow(SentinelView view);

 private:
  class Connection;

  void on_accepted(net::StreamPtr stream, const net::Address& peer) override;

  bool admit();

  SentinelHost& host_;
  net::Loop& loop_;
  SentinelView view_;
  SentinelEvents events_;
  std::int64_t last_id_ = 0;
  std::list<Connection> connections_;  // The one that has been idle longest is first.
  std::unique_ptr<net::Listener> listener_;
};

}  // namespace kvferry::ring

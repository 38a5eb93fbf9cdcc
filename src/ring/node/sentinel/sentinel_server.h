// SentinelServer: the port `sentinel_listen` and its connections.
//
// Threads: the control thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "core/base/result.h"
#include "core/net/loop.h"
#include "ring/node/sentinel/sentinel_view.h"

namespace kvferry::ring {

/// A client that leaves more of its replies unread is closed.
inline constexpr std::size_t kSentinelOutputBytesMax = std::size_t{1} << 20;

class SentinelHost {
 public:
  /// Returns false at the limit of clients. Each success is followed by one on_client_left().
  virtual bool admit_client() = 0;
  virtual void on_client_left() = 0;
  /// Returns the context for a new client, or null without TLS.
  virtual net::TlsContextPtr client_tls() = 0;

 protected:
  ~SentinelHost() = default;
};

class SentinelServer final : private net::AcceptHandler {
 public:
  /// `host` must outlive the server.
  SentinelServer(SentinelHost& host, SentinelView view);
  SentinelServer(const SentinelServer&) = delete;
  SentinelServer& operator=(const SentinelServer&) = delete;
  ~SentinelServer();

  base::Result<void> listen(net::Loop& loop, const net::Address& address);
  void stop_listening() noexcept { listener_.reset(); }
  /// Answers by `view` from now on, and publishes +switch-master if it has another primary.
  void follow(SentinelView view);

 private:
  class Connection;

  void on_accepted(net::StreamPtr stream, const net::Address& peer) override;

  SentinelHost& host_;
  SentinelView view_;
  convergence::HostPort announced_;  // The last primary that any view has had.
  std::int64_t last_id_ = 0;
  std::map<std::int64_t, std::unique_ptr<Connection>> connections_;
  std::unique_ptr<net::Listener> listener_;
};

}  // namespace kvferry::ring

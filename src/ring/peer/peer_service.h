// PeerService is one worker's peer port. It accepts connections from peers and routes their
// requests:
//
//   frame      target
//   Request    the local store, whichever node owns the key
//   Forward    a coordinator for all racks of the local datacenter, and no others
//
// The service answers PING, ECHO and QUIT itself, because all clients share the store's connection
// and QUIT would close it. It refuses blocking commands and those that change connection state.
//
// Lifetime: The PeerServiceHost and the PeerTargets must outlive the service.
// Threads: Only one worker thread uses a service.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/fd.h"
#include "core/call/target.h"
#include "core/net/address.h"
#include "core/net/loop.h"
#include "ring/peer/peer_session.h"

namespace kvferry::ring {

/// The limit on incoming peer connections per worker. Further connections are closed immediately.
inline constexpr std::size_t kPeerSessionsMax = 4096;

class PeerServiceHost {
 public:
  /// Receives the payload of a peer's gossip frame, which dnode::parse_gossip() can parse.
  virtual void on_gossip(std::string_view payload) = 0;
  /// Reports that a peer connection was admitted, possibly from a node that has just started. A
  /// failed TLS handshake does not count, or two nodes that reject each other would keep resetting
  /// each other's back-off.
  virtual void on_peer_arrived() = 0;
  /// Reports that an incoming peer connection has ended or was refused. `reason` is for the log,
  /// and is empty if the peer closed the connection normally.
  virtual void on_peer_left(const net::Address& peer, std::string_view reason) = 0;

 protected:
  ~PeerServiceHost() = default;
};

/// Receives kvferry's own replication messages (`convergence: on`) from peers. send() takes a
/// message that needs a reply, and post() one that needs none. The other two methods move a
/// connection to the worker that handles those messages, and PeerSessionHost documents them.
class MessageTarget {
 public:
  virtual void send(call::Call& call, dnode::FrameType type, std::string_view payload) = 0;
  virtual void post(std::string_view payload) = 0;
  virtual bool claims_connection(std::string_view request) const = 0;
  virtual bool move_connection(int fd, std::string_view input) = 0;

 protected:
  ~MessageTarget() = default;
};

/// Where PeerService sends incoming frames: a Request goes to `store`, a Forward to `datacenter`,
/// and a replication message to `messages`.
struct PeerTargets {
  call::Target* store = nullptr;
  call::Target* datacenter = nullptr;
  /// Must be set if PeerSessionOptions::has_messages is true.
  MessageTarget* messages = nullptr;
};

class PeerService final : public PeerSessionHost, public net::AcceptHandler {
 public:
  /// `loop`, `calls` and `stats` must outlive the service.
  PeerService(PeerServiceHost& host, net::Loop& loop, call::CallPool& calls, PeerStats& stats,
              const PeerTargets& targets, PeerSessionOptions options);
  /// All sessions must have ended before the service is destroyed.
  ~PeerService();

  /// Takes over a connection from another worker, which has already read `input` from it. After
  /// drain() or shut(), the connection is closed instead.
  void adopt(base::Fd fd, std::string_view input);
  /// Makes each session end once its outstanding requests are answered.
  void drain();
  /// Makes each session end once its outstanding requests are answered, except the sessions that
  /// carry replication messages (`convergence: on`).
  void drain_plain();
  /// Closes all connections now. Each session ends once its calls are answered.
  void shut();
  /// Applies to connections that are accepted later. When TLS becomes required, the connections
  /// without it are closed too, and their peers connect again.
  void set_tls(const PeerPortTls& tls);
  std::size_t session_count() const noexcept { return slots_.size(); }

  // These overrides implement net::AcceptHandler.
  void on_accepted(net::StreamPtr stream, const net::Address& peer) override;

  // These overrides implement PeerSessionHost.
  void on_peer_admitted() override { host_.on_peer_arrived(); }
  void on_peer_request(call::Call& call, const PeerRequest& request) override;
  void on_peer_message(call::Call& call, dnode::FrameType type, std::string_view payload) override {
    targets_.messages->send(call, type, payload);
  }
  void on_peer_post(std::string_view payload) override { targets_.messages->post(payload); }
  bool claims_connection(std::string_view request) const override {
    return targets_.messages != nullptr && targets_.messages->claims_connection(request);
  }
  bool move_connection(int fd, std::string_view input) override {
    return targets_.messages->move_connection(fd, input);
  }
  void on_peer_gossip(std::string_view payload) override { host_.on_gossip(payload); }
  void on_peer_session_over(PeerSession& session, std::string_view reason) override;

 private:
  call::Target& target_of(const PeerRequest& request) const {
    return request.is_forward ? *targets_.datacenter : *targets_.store;
  }
  void take_redis(call::Call& call, const PeerRequest& request);

  struct SessionSlot {
    std::unique_ptr<PeerSession> session;
    net::Address peer;
  };

  PeerServiceHost& host_;
  net::Loop& loop_;
  call::CallPool& calls_;
  PeerStats& stats_;
  PeerTargets targets_;
  PeerSessionOptions options_;
  std::vector<SessionSlot> slots_;
  call::ClientId next_client_id_ = call::reserve_client_ids();
  bool is_closing_ = false;
};

}  // namespace kvferry::ring

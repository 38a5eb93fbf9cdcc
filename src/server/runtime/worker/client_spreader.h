// Spreads the clients of a Unix socket over the workers.
//
// The kernel balances TCP clients over the workers' own sockets. A Unix socket is shared, and the
// first idle worker would get nearly every client. The worker that accepts a client therefore
// passes it to the workers in rotation. The same spares the worker that runs a ring's engine.
//
// Threads: a ClientRotation may be used from any thread. A ClientSpreader belongs to its worker.
#pragma once

#include <cstddef>
#include <memory>
#include <mutex>
#include <vector>

#include "core/net/loop.h"
#include "core/net/mailbox.h"

namespace kvferry::runtime {

class ClientSpreader;

/// The workers that serve one listener.
class ClientRotation {
 public:
  /// The first worker gets clients only while no other one serves the listener.
  bool spares_first_worker = false;

 private:
  friend class ClientSpreader;

  struct Member {
    const ClientSpreader* identity;
    std::weak_ptr<ClientSpreader> spreader;  // Only the member's own thread may lock this.
    std::shared_ptr<net::Mailbox> mailbox;
    bool is_spared;
  };

  std::mutex mutex_;
  std::vector<Member> members_;
  std::size_t turns_ = 0;
};

class ClientSpreader final : public net::AcceptHandler {
 public:
  /// Joins `rotation`. This worker's share of the clients goes to `service`, which must outlive the
  /// result. A client that is on its way when the spreader is destroyed is closed.
  static std::shared_ptr<ClientSpreader> join(std::shared_ptr<ClientRotation> rotation,
                                              net::Loop& loop, net::AcceptHandler& service,
                                              bool is_first_worker);
  ~ClientSpreader();
  ClientSpreader(const ClientSpreader&) = delete;
  ClientSpreader& operator=(const ClientSpreader&) = delete;

  // net::AcceptHandler
  bool diverts(int fd) override;
  void on_accepted(net::StreamPtr stream, const net::Address& peer) override;

 private:
  ClientSpreader(std::shared_ptr<ClientRotation> rotation, net::Loop& loop,
                 net::AcceptHandler& service);

  std::shared_ptr<ClientRotation> rotation_;
  net::Loop& loop_;
  net::AcceptHandler& service_;
};

}  // namespace kvferry::runtime

// LocalSessions: gives the workers a session for each Client of the embedding program.
//
// Threads: only the server's control thread uses it.
#pragma once

#include <cstddef>
#include <kvferry/server.h>
#include <memory>
#include <string>
#include <vector>

#include "core/net/address.h"
#include "core/net/socket.h"
#include "server/runtime/server.h"

namespace kvferry::embed {

std::vector<Listener> describe_listeners(const runtime::Server& server);

class LocalSessions {
 public:
  /// Returns the client's end of a socket pair, whose other end a worker serves like a connection
  /// to the listener `name`. It fails unless that listener serves `protocol` without TLS.
  Result<net::Fd> open(const runtime::Server& server, const std::string& name, Protocol protocol);
  /// Passes the sessions that wait to the workers, unless those have no listeners yet.
  void hand_over(const runtime::Server& server);

 private:
  struct Waiting {
    net::Address listener;
    Protocol protocol;
    std::shared_ptr<net::Fd> socket;
  };

  std::vector<Waiting> waiting_;
  std::size_t next_worker_ = 0;
};

}  // namespace kvferry::embed

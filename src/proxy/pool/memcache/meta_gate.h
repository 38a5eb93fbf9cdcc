// MetaGate keeps meta commands from servers that lack them. Another proxy closes its connection at
// such a command, which would also end the requests of other clients.
//
// Before the first meta command for a server, the gate sends `mn` on a connection of its own. That
// command waits for the result, and so do its client's later requests, which keeps their order. For
// a server without meta commands, the gate answers ERROR, as an old memcached would.
//
// Threads: one worker.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "core/base/delegate.h"
#include "core/call/call.h"
#include "core/net/loop.h"
#include "core/request/route_request.h"
#include "proxy/backend/backend.h"
#include "proxy/pool/kept_backends.h"

namespace kvferry::pool {

/// A server that has not shown its meta commands is checked again after this time.
inline constexpr base::Millis kMetaCheckInterval{5000};

class MetaGate {
 public:
  using Send = base::Delegate<void(call::Call&, const memcache::Request&)>;

  /// `loop` and `kept` must outlive the gate. `send` takes the requests that have waited.
  MetaGate(net::Loop& loop, KeptBackends<backend::Backend>& kept, Send send);
  ~MetaGate();
  MetaGate(const MetaGate&) = delete;
  MetaGate& operator=(const MetaGate&) = delete;

  /// Returns false if the caller must send the request itself.
  bool takes(call::Call& call, const memcache::Request& request) {
    return (memcache::is_meta(request.command) || !waiting_.empty()) && examine(call, request);
  }
  /// Ends all checks, and sends the requests that wait for them.
  void shut();
  bool is_idle() const { return waiting_.empty(); }

 private:
  class Server;
  enum class Verdict : std::uint8_t { Send, Refuse, Wait };

  struct Waiter {
    call::Call* call = nullptr;
    std::unique_ptr<request::RouteRequest> request;
  };

  bool examine(call::Call& call, const memcache::Request& request);
  Verdict judge(const memcache::Request& request);
  void release();

  net::Loop& loop_;
  KeptBackends<backend::Backend>& kept_;
  Send send_;
  std::vector<std::unique_ptr<Server>> servers_;  // By index. Null until a meta command needs one.
  std::map<call::ClientId, std::deque<Waiter>> waiting_;
  bool is_shut_ = false;
};

}  // namespace kvferry::pool

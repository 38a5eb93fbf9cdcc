// Takeover moves the clients of one Service to the next process in an upgrade in place. It decides
// which sessions can move, and when.
//
//   old process:  pause() until true --> export_clients() --> close_exported(), end_sessions()
//                                                         \--> resume(), if the upgrade fails
//   new process:  adopt() for each client
//
// Lifetime:  It is a member of its Service.
// Threads:   It is used on one worker.
#pragma once

#include <cstddef>
#include <functional>
#include <vector>

#include "core/base/intrusive_list.h"
#include "core/net/loop.h"
#include "core/takeover/client_state.h"

namespace kvferry::front {

class Session;
class SessionHost;
struct SessionTag;
using SessionList = base::List<Session, SessionTag>;

class Takeover {
 public:
  /// `acceptor` adds the session of a new connection to the end of `sessions`.
  Takeover(const SessionHost& host, net::AcceptHandler& acceptor, SessionList& sessions)
      : host_(host), acceptor_(acceptor), sessions_(sessions) {}

  /// Makes each session stop after its current request, or after its open transaction. Returns true
  /// once all have settled; until then, call it again in a later event-loop iteration.
  bool pause();
  /// Takes each blocked command back from its server, so that its keys can move. resume() sends it
  /// to the listener's target again. Call it after pause(), and in the same way.
  bool park_blocked();
  void resume();
  /// Passes the socket and state of each client that can move to `take`. The sessions keep their
  /// sockets. The loop must not run again before the upgrade has succeeded or failed.
  void export_clients(const std::function<void(int fd, takeover::ClientState state)>& take);
  /// Ends the exported sessions. Their connections stay open, as the next process has them too.
  void close_exported();
  /// Ends all sessions, so that no write that has not run yet is ever acknowledged.
  void end_sessions();
  /// Takes over `fd`, a connection that another process has served until now. Returns false if the
  /// client had to be closed.
  bool adopt(int fd, const takeover::ClientState& state);

 private:
  const SessionHost& host_;
  net::AcceptHandler& acceptor_;
  SessionList& sessions_;
  std::vector<Session*> exported_;
};

}  // namespace kvferry::front

// RedisSession: the connection of a Redis store, which the work of a range's log can reserve.
//
// Such work may need several round trips, between which its records are not final. All other
// commands wait meanwhile, and keep their order. The work of different ranges shares a reservation.
//
// Threads: that of the engine, which versions and repairs the replicas of this node.
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <string_view>

#include "proxy/backend/server_session.h"

namespace kvferry::convergence {

class RedisSession : private backend::ServerSession {
 public:
  using ServerSession::close;
  using ServerSession::endpoint;
  using ServerSession::is_open;
  using ServerSession::ServerSession;
  using ServerSession::set_open;
  using ServerSession::start;
  using ServerSession::update;

  /// `prepare` runs just before other commands than those of a reservation go to the server, and
  /// may use reserved(). It must be set before the first command.
  void before_others(base::Delegate<void()> prepare) noexcept { prepare_ = prepare; }
  /// These act like those of ServerSession, once the connection is not reserved.
  void send(std::string_view commands);
  void expect(std::size_t count, base::Millis extra_time,
              backend::CommandConnection::OnReplies done);

  /// Calls `begin` as soon as all earlier commands have been sent, possibly at once. From then
  /// until its release(), the caller must always be waiting for a group on reserved().
  void reserve(base::Callback<void()> begin);
  backend::ServerSession& reserved() noexcept { return *this; }
  void release();

 private:
  struct Waiter {
    bool reserves = false;
    base::Callback<void()> begin{};
  };

  base::Delegate<void()> prepare_;
  std::size_t reservations_ = 0;
  std::string unsent_;          // The commands of a group that is being composed and has to wait.
  std::deque<Waiter> waiters_;  // It is empty unless there is a reservation.
};

}  // namespace kvferry::convergence

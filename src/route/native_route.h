// NativeRoute: a routing policy that runs without any script: one object serves any number of
// requests at once.
//
// A route is sent client requests as they came, or sub-requests of another route, which are blanked
// already. What a backend or the store gets is always blanked (RouteRequest::wire), so that it
// answers; whether the client sees the answer is decided by call.quiet, which the route sets.
//
// What clients of Redis ask comes through redis(), and to serve(). Nothing of it is silent.
//
// Source:    docs/routelib.md.
// Lifetime:  children and the host outlive the route; it may be destroyed when nothing of it is
//            under way, as RouteHost::hold() and let_go() tell.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "call/call.h"
#include "call/target.h"
#include "net/loop.h"
#include "route/redis_ask.h"
#include "route/route_child.h"
#include "route/route_event.h"
#include "route/route_reply.h"
#include "route/route_request.h"

namespace kvferry::route {

/// Whom a route tells what happens in it.
class RouteHost {
 public:
  /// A reply of somebody whose answers are to be logged (call::ReplyLogging) has come.
  virtual void on_logged_reply(const RouteReply& reply, const RouteRequest& request,
                               int client_fd) = 0;
  virtual void count(RouteEvent event) = 0;
  /// A request that is answered still has sub-requests in flight; and none any more.
  virtual void on_lingering() = 0;
  virtual void on_lingered() = 0;
  /// So many bytes more of values and replies are kept; and so many are not any more.
  virtual void on_kept(std::size_t bytes) = 0;
  virtual void on_dropped(std::size_t bytes) = 0;
  /// The route must live; and as far as this request goes, it need not any more.
  virtual void hold() = 0;
  virtual void let_go() = 0;

 protected:
  ~RouteHost() = default;
};

struct RouteSetup {
  net::Loop& loop;
  call::CallPool& calls;
  RouteHost& host;
  std::vector<RouteChild> children;
};

inline constexpr std::string_view kBackendFailureLine = "SERVER_ERROR backend failure\r\n";
/// The same for clients of Redis.
inline constexpr std::string_view kNoAnswerLine =
    "-TIMEOUT kvferry: no answer in the time of this route; the command may have run\r\n";

class NativeRoute : public call::Target {
 public:
  using call::Target::send;
  explicit NativeRoute(RouteSetup setup)
      : setup_(std::move(setup)),
        redis_(RedisDoor::Serve::to<&NativeRoute::serve>(this),
               RedisDoor::Join::to<&NativeRoute::join>(this),
               RedisDoor::Next::to<&NativeRoute::next>(this)) {}
  NativeRoute(const NativeRoute&) = delete;
  NativeRoute& operator=(const NativeRoute&) = delete;

  /// The child that a request for `key` is handed to without anything else being done; null when
  /// there is more to do, or no child.
  virtual const RouteChild* select(memcache::Command /*command*/, std::string_view /*key*/) const {
    return nullptr;
  }
  /// The same for clients of Redis: a child, or `self`, which is this route, when there is more to
  /// do; null when no child is for it.
  virtual const RouteChild* pick(const redis::Command& /*command*/, std::string_view /*key*/,
                                 const RouteChild& self) const {
    return &self;
  }

  /// What clients of Redis are to send to.
  call::Target& redis() { return redis_; }
  /// As the child of another route, or of a tree.
  RouteChild as_child() { return {.target = this, .is_route = true, .redis = &redis_}; }

 protected:
  /// Answers a client of Redis.
  virtual void serve(call::Call& call, const RedisAsk& ask) = 0;
  /// call::Target::join(): a transaction must fit the first child, unless said otherwise.
  virtual std::string_view join(const redis::Request& request, call::BlockPlace& place);

  /// Where `command` with `key` leads first; null: it is answered here.
  virtual call::Target* next(const redis::Command& command, std::string_view key);

  net::Loop& loop() const { return setup_.loop; }
  call::CallPool& calls() const { return setup_.calls; }
  RouteHost& host() const { return setup_.host; }
  const std::vector<RouteChild>& children() const { return setup_.children; }

  /// A request goes to a child that is no route: its value is kept until there is an answer.
  void keep_value(call::Call& call, const memcache::Request& request) const;
  /// Hands the call itself on to `child`, which answers it.
  void pass(call::Call& call, const memcache::Request& request, const RouteChild& child);
  static void pass(call::Call& call, const RedisAsk& ask, const RouteChild& child);
  /// Answers as if no item existed.
  static void answer_null(call::Call& call, const memcache::Request& request);
  static void answer_null(call::Call& call, const RedisAsk& ask);
  /// Answers with a line of the route's own.
  static void answer_line(call::Call& call, const memcache::Request& request, std::string_view line,
                          memcache::ReplyCode code);

 private:
  RouteSetup setup_;
  RedisDoor redis_;
  RouteRequest blanked_;  // Used within pass() only.
};

}  // namespace kvferry::route

// NativeRoute: a routing policy that runs without any script: one object serves any number of
// requests at once.
//
// A route is sent client requests as they came, or sub-requests of another route, which are blanked
// already. What a backend or the store gets is always blanked (RouteRequest::wire), so that it
// answers; whether the client sees the answer is decided by call.quiet, which the route sets.
//
// Redis commands and transactions arrive at serve(). Their replies are never hidden.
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
#include "request/route_reply.h"
#include "request/route_request.h"
#include "route/route_child.h"
#include "route/route_event.h"
#include "route/routing_target.h"

namespace kvferry::route {

/// Whom a route tells what happens in it.
class RouteHost {
 public:
  /// A reply of somebody whose answers are to be logged (call::ReplyLogging) has come.
  virtual void on_logged_reply(const request::RouteReply& reply,
                               const request::RouteRequest& request, int client_fd) = 0;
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

class NativeRoute : public RoutingTarget {
 public:
  explicit NativeRoute(RouteSetup setup) : setup_(std::move(setup)) {}

  /// By default a transaction must fit the first child.
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override;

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

  /// Returns this route as the child of another route, or as the root of a tree.
  RouteChild as_child() { return {.target = this, .protocols = Protocols::Both, .is_route = true}; }

 protected:
  /// The default is the first child.
  call::Target* next_target(const redis::Command& command, std::string_view key) override;

  const RouteSetup& setup() const { return setup_; }
  net::Loop& loop() const { return setup_.loop; }
  call::CallPool& calls() const { return setup_.calls; }
  RouteHost& host() const { return setup_.host; }
  const std::vector<RouteChild>& children() const { return setup_.children; }

  /// A request goes to a child that is no route: its value is kept until there is an answer.
  void keep_value(call::Call& call, const memcache::Request& request) const;
  /// Hands the call itself on to `child`, which answers it.
  void pass(call::Call& call, const memcache::Request& request, const RouteChild& child);
  static void pass(call::Call& call, const request::RedisAsk& ask, const RouteChild& child);
  /// Answers as if no item existed.
  static void answer_null(call::Call& call, const memcache::Request& request);
  static void answer_null(call::Call& call, const request::RedisAsk& ask);
  /// Answers with a line of the route's own.
  static void answer_line(call::Call& call, const memcache::Request& request, std::string_view line,
                          memcache::ReplyCode code);
  /// Fails a request that this route cannot serve. `line` is a SERVER_ERROR line.
  static void refuse(call::Call& call, const memcache::Request& request, std::string_view line);

 private:
  RouteSetup setup_;
  request::RouteRequest blanked_;  // Used within pass() only.
};

}  // namespace kvferry::route

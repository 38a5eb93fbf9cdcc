// NativeRoute is the base of routing policies that run without a script. One object serves any
// number of concurrent requests.
//
// A route receives client requests unchanged, or sub-requests of another route, which are already
// blanked: their noreply or q flag is removed. A backend or the store always gets the blanked form
// (RouteRequest::wire), so it always replies. The route sets call.quiet, which decides whether the
// client sees that reply.
//
// Redis commands and transactions arrive at serve(), unless the route's row in route_table.h
// refuses them. Their replies are never hidden.
//
// Source:    docs/reference/routelib.md.
// Lifetime:  The children and the host must outlive it. It may be destroyed only when every
//            RouteHost::hold() has had its let_go().
// Threads:   It is used on one worker.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "core/call/call.h"
#include "core/call/target.h"
#include "core/net/loop.h"
#include "core/request/held_replies.h"
#include "core/request/route_reply.h"
#include "core/request/route_request.h"
#include "proxy/route/keys/key_locations.h"
#include "proxy/route/order/client_order.h"
#include "proxy/route/route_child.h"
#include "proxy/route/route_event.h"
#include "proxy/route/routing_target.h"
#include "proxy/route/traits/route_table.h"

namespace kvferry::route {

/// The owner of a route, which receives its events and accounts for its memory.
class RouteHost {
 public:
  /// Reports a reply from a target whose replies are logged (call::ReplyLogging).
  virtual void on_logged_reply(const request::RouteReply& reply,
                               const request::RouteRequest& request, int client_fd) = 0;
  virtual void count(RouteEvent event) = 0;
  /// These bracket the time in which an answered request still has sub-requests in flight.
  virtual void on_lingering() = 0;
  virtual void on_lingered() = 0;
  /// These report that the route holds `bytes` more, or fewer, of values and replies.
  virtual void on_kept(std::size_t bytes) = 0;
  virtual void on_dropped(std::size_t bytes) = 0;
  /// These bracket the time in which a request needs the route to stay alive.
  virtual void hold() = 0;
  virtual void let_go() = 0;

 protected:
  ~RouteHost() = default;
};

/// A route copies this, so what it refers to must outlive the route.
struct RouteSetup {
  net::Loop& loop;
  call::CallPool& calls;
  RouteHost& host;
  std::vector<RouteChild> children;
  const RouteRow* row = &passing_row();
  ClientOrder* order = nullptr;  // Without one, no hold has an effect.
  /// The route stands in for one of memcached's route library or of mcrouter, and treats memcached
  /// requests as that one does.
  bool is_imitation = true;
};

inline constexpr std::string_view kBackendFailureLine = "SERVER_ERROR backend failure\r\n";
/// Returns the error for a memcached client. Only a reply that was too large for the memory limit
/// causes an overload after the request has been sent.
inline std::string_view failure_line_of(call::Failure failure) {
  return failure == call::outcome_unknown(call::FailureKind::Overload) ? request::kNoRoomLine
                                                                       : kBackendFailureLine;
}
/// The counterpart of kBackendFailureLine for Redis clients.
inline constexpr std::string_view kNoAnswerLine =
    "-TIMEOUT kvferry: no reply within this route's timeout; the command may have run\r\n";

constexpr bool is_get_or_gets(memcache::Command command) {
  return command == memcache::Command::Get || command == memcache::Command::Gets;
}

/// Returns `error`, as EXEC reports it if `ask` is a transaction.
inline std::string refusal_line(const request::RedisCommandOrBlock& ask, std::string_view error) {
  return std::string(ask.is_block() ? "EXECABORT Transaction discarded because of: " : "")
      .append(error);
}

class KeyRewrite;

/// How a route serves a memcached get of many keys as one request; see batches/README.md.
struct BatchRule {
  RouteChild child{};
  const KeyRewrite* rewrite = nullptr;  // It gives the keys that the child knows.
  bool asks_for_misses = false;         // The route looks elsewhere for what the child lacks.
  std::uint32_t own_flags = 0;      // An item with one of these client flags is no client's value.
  std::uint32_t gets_to_split = 0;  // See kGetsAfterFailedBatch.
};

class NativeRoute : public RoutingTarget {
 public:
  explicit NativeRoute(RouteSetup setup);

  // Each of these first applies the route's row. An override must do so too.
  using RoutingTarget::send;
  void send(call::Call& call, const redis::Request& request) final;
  void execute(call::Call& call, const redis::Block& block) final;
  /// By default a transaction must fit the first child.
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override;
  call::Explanation explain(const redis::Request& request) override;
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request, call::PinUse use) override;

  const RouteRow& row() const { return *setup_.row; }
  /// Returns the error if the route's row refuses `ask`, and otherwise an empty text. The text is
  /// valid until the next call.
  std::string_view row_refusal(const request::RedisCommandOrBlock& ask) {
    return refused_ == 0 ? std::string_view() : find_refusal(ask);
  }
  /// Answers `call`, and returns true, if the route's row refuses `ask`.
  bool refuses(call::Call& call, const request::RedisCommandOrBlock& ask) {
    return refused_ != 0 && refuse_for(call, ask, find_refusal(ask));
  }

  /// Returns the child that gets a request for `key` unchanged. Returns null if the route has more
  /// to do, or has no such child.
  virtual const RouteChild* select(memcache::Command /*command*/, std::string_view /*key*/) const {
    return nullptr;
  }
  /// Returns null unless the route can serve several keys of `command` as one request.
  virtual BatchRule* batch_rule(memcache::Command /*command*/) { return nullptr; }
  /// Like select(), for a Redis command. Returns `self`, which stands for this route, if the route
  /// has more to do, and null if no child matches.
  virtual const RouteChild* pick(const redis::Command& /*command*/, std::string_view /*key*/,
                                 const RouteChild& self) const {
    return &self;
  }

  /// Adds every location at which any request for `key` can arrive. The default asks all children.
  /// It must not be called on the routes of scripts, whose children need not be native routes.
  virtual void locate(const SoughtKey& key, KeyLocations& locations) const;
  /// Returns the one child that gets all requests while it does not fail, if the others stand by.
  virtual const RouteChild* usual_child() const { return nullptr; }

  /// Returns this route as the child of another route, or as the root of a tree.
  RouteChild as_child() { return {.target = this, .protocols = Protocols::Both, .is_route = true}; }

 protected:
  /// The default is the first child.
  call::Target* next_target(const redis::Command& command, std::string_view key) override;

  /// Like refuses(), for the request with which a session asks for a pin.
  bool refuses_pin(call::Call& call, const redis::Request& request, call::PinUse use) const;
  /// Answers `call` with `error`, unless that is empty. Returns whether it has.
  static bool refuse_for(call::Call& call, const request::RedisCommandOrBlock& ask,
                         std::string_view error);
  /// Returns the traits of the requests that only the first child may get.
  RequestTraits first_only() const { return first_only_; }
  /// Returns whether a child after the first takes holds. If the route sends to that child later,
  /// it must hold the request itself.
  bool has_later_holders() const { return has_later_holders_; }

  const RouteSetup& setup() const { return setup_; }
  net::Loop& loop() const { return setup_.loop; }
  call::CallPool& calls() const { return setup_.calls; }
  RouteHost& host() const { return setup_.host; }
  const std::vector<RouteChild>& children() const { return setup_.children; }

  /// Keeps the value of a request until it is answered, for a child that is not a route.
  void keep_value(call::Call& call, const memcache::Request& request) const;
  /// Forwards the call itself to `child`, which answers it.
  void pass(call::Call& call, const memcache::Request& request, const RouteChild& child);
  static void pass(call::Call& call, const request::RedisCommandOrBlock& ask,
                   const RouteChild& child);
  /// Answers as if no item existed.
  static void answer_null(call::Call& call, const memcache::Request& request);
  static void answer_null(call::Call& call, const request::RedisCommandOrBlock& ask);
  /// Answers with `line`.
  static void answer_line(call::Call& call, const memcache::Request& request, std::string_view line,
                          memcache::ReplyCode code);
  /// Fails a request that this route cannot serve. `line` is a SERVER_ERROR line.
  static void refuse(call::Call& call, const memcache::Request& request, std::string_view line);

 private:
  friend class BatchedGet;

  std::string_view find_refusal(const request::RedisCommandOrBlock& ask);

  RouteSetup setup_;
  RequestTraits refused_;
  RequestTraits first_only_;
  bool has_later_holders_;
  std::string refusal_;
  request::RouteRequest blanked_;  // Used within pass() only.
};

}  // namespace kvferry::route

// ReplicatingRoute is the base of routes that send a write to more than one child.
//
// Its first child leads the requests whose reply must agree with later ones: Redis writes, and all
// requests with a CAS value. A subclass decides about the others.
//
//   plain:    request --> all children ------------------------> confirm --> first child's reply
//   special:  request --> first child --its effect--> the others --/
//   push:     request --> the others ---------------> first child -/
//
// A request is special if the children could run it differently. That holds for the traits Chance,
// Blocks and Watch, for a recorded script, and for a write with a CAS value. Pins belong to the
// first child.
//
// A push is a write that can wake a blocking pop, in a route that waits for all children. The pop
// may come through any worker or proxy, and its effect must find the element on the other children.
//
// Threads: It is used on one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "proxy/route/replicas/effect_route.h"
#include "proxy/route/replicas/key_share.h"
#include "proxy/route/replicas/redis_copy.h"
#include "proxy/route/waiting_route.h"

namespace kvferry::route {

/// The children that must have answered a led request before its client gets a reply.
enum class Quorum : std::uint8_t {
  None,      // The reply is that of an empty server.
  First,     // The first child.
  Any,       // The first child, and one more if that has failed.
  Majority,  // The first child, and a majority without an error.
  All,
};

struct Replication {
  Quorum quorum = Quorum::First;
  std::optional<base::Micros> wait{};  // For the quorum.
  bool returns_worst = false;  // A miss or a declined write takes precedence over a success.
  KeyShare share{};
  bool writes_only = false;
  bool is_mirror =
      false;  // If the second child refuses a write, it deletes the written keys instead.
};

enum class Severity : std::uint8_t { Success, Negative, Error };
Severity severity_of(const request::RouteReply& reply);

class ReplicatingRoute : public WaitingRoute {
 public:
  ReplicatingRoute(const RouteSetup& setup, Replication replication);

  call::Explanation explain(const redis::Request& request) final;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) final;
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request, call::PinUse use) final;
  BatchRule* batch_rule(memcache::Command command) final;

 protected:
  /// These serve the requests that the first child does not lead.
  virtual void start_unled(RouteRun& run) = 0;
  virtual void on_unled_wait_over(RouteRun& run) = 0;

  const Replication& replication() const { return replication_; }
  /// Returns whether the other children get `request`, which has at most one key.
  bool is_copied(const request::RouteRequest& request) const;

 private:
  /// One for each child but the first. They are made at their first use.
  using EffectRoutes = std::vector<std::unique_ptr<EffectRoute>>;

  void start(RouteRun& run) final;
  void on_wait_over(RouteRun& run) final;

  bool serve_untranslatable(RouteRun& run);
  void start_memcache(RouteRun& run);
  void start_redis(RouteRun& run, request::RouteCommand& command, RequestTraits traits);
  /// Returns the error for a write that would run on only some children, or an empty text. Sets
  /// `skips_mirror` if it is the mirror that cannot run the write, and can delete its keys instead.
  std::string find_obstacle(const request::RedisCommandOrBlock& ask, RequestTraits traits,
                            bool& skips_mirror) const;
  void send_redis(RouteRun& run, const request::RouteCommand& command, RequestTraits traits);
  void send_plain(RouteRun& run);
  void send_push(RouteRun& run);
  void send_to_first(RouteRun& run);
  void send_special(RouteRun& run);
  void send_effect(RouteRun& run);
  template <typename Route>
  void send_through(RouteRun& run, EffectRoutes& routes);
  void enqueue_others(RouteRun& run, request::RouteRequest& request) const;
  void confirm(RouteRun& run);
  bool is_confirmed(RouteRun& run) const;
  std::uint32_t choose_reply(RouteRun& run) const;
  void answer(RouteRun& run) const;
  Quorum quorum_of(RouteRun& run) const;

  Replication replication_;
  bool has_bridge_;                                  // A child may refuse even a plain command.
  BatchRule batch_rule_{.child = {.target = this}};  // It takes its own batches, as a pool would.
  RedisCopy copy_{replication_.share};
  EffectRoutes stream_orders_;
  EffectRoutes late_removals_;
};

}  // namespace kvferry::route

// ReplicatingRoute is the base of routes that send a write to more than one child.
//
// Its first child leads all Redis requests, and memcached's requests with a CAS value. A subclass
// decides about the others.
//
//   led request                                the first child gets   the others get
//   Redis: overwrite, delete, expiry, flush    the request            the request
//   Redis: any other write                     the request            a DEL of its written keys
//   Redis: GET and MGET, in a race             the request            the request
//   Redis: any other read                      the request            nothing
//   memcached: a write with a CAS value        the request            the write, if it succeeds
//
// A further child thus has either the first child's string or no value, unless writes overlap or a
// child misses one. Pins belong to the first child.
//
// A mirror gets a copy of each Redis request that is not pinned, and its replies never count.
//
// Threads: It is used on one worker.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "core/protocol/redis_commands/key_places.h"
#include "proxy/route/replicas/key_share.h"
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
  bool wants_hit = false;              // The first child's miss does not end a race.
  bool returns_worst = false;  // A miss or a declined write takes precedence over a success.
  bool is_mirror = false;      // The second child is a mirror. The next two narrow what it gets.
  KeyShare share{};
  bool writes_only = false;
};

enum class Severity : std::uint8_t { Success, Negative, Error };
Severity severity_of(const request::RouteReply& reply);

class ReplicatingRoute : public WaitingRoute {
 public:
  ReplicatingRoute(const RouteSetup& setup, Replication replication);

  call::Explanation explain(const redis::Request& request) final;
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request, call::PinUse use) final;
  BatchRule* batch_rule(memcache::Command command) final;

 protected:
  /// These serve the requests that the first child does not lead.
  virtual void start_unled(RouteRun& run) = 0;
  virtual void on_unled_wait_over(RouteRun& run) = 0;

  const Replication& replication() const { return replication_; }
  /// Returns false if the mirror does not get `request`.
  bool is_copied(const request::RouteRequest& request);

 private:
  /// What a run has sent to the further children. RouteRun::mark holds it.
  enum class Spread : std::uint8_t { Unled, AfterFirst, Nothing, Write, Deletion, Race };
  static Spread spread_of(const RouteRun& run) { return static_cast<Spread>(run.mark); }

  void start(RouteRun& run) final;
  void on_wait_over(RouteRun& run) final;

  bool refuses_untranslatable(RouteRun& run);
  void start_memcache(RouteRun& run);
  void finish_conditional(RouteRun& run);
  void start_redis(RouteRun& run, const request::RedisCommandOrBlock& ask);
  Spread choose_spread(RouteRun& run, const request::RedisCommandOrBlock& ask);
  /// Returns the first error with which a child, other than a mirror, would refuse `request`.
  std::string find_refusal_below(const redis::Request& request) const;
  /// Sends `others` to the further children, unless it is null, and awaits the quorum.
  void spread_out(RouteRun& run, Spread spread, request::RouteRequest* others);
  void await_quorum(RouteRun& run);
  Quorum quorum_of(RouteRun& run) const;
  bool is_confirmed(RouteRun& run) const;
  std::optional<std::uint32_t> find_winning_hit(RouteRun& run) const;
  std::uint32_t choose_reply(RouteRun& run) const;

  Replication replication_;
  bool has_bridge_;                                  // A child may refuse even a plain command.
  BatchRule batch_rule_{.child = {.target = this}};  // It takes its own batches, as a pool would.
  redis::KeyPlaces keys_;                            // Used within is_copied() only.
};

/// Answers a write that has run with the error of `child`, which should have dropped or changed
/// its copy.
void answer_with_failed_copy(RouteRun& run, std::uint32_t child);

}  // namespace kvferry::route

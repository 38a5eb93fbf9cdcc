// EnginePath decides which requests must go through the replication engine, which versions and
// replicates the ring's keys, and sends those requests there.
//
// Lifetime: A call that EnginePath has received must live until its reply, which may come before
// the receiving function returns.
//
// Threads: Each object belongs to one worker thread, and only that thread uses it.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "core/base/callback.h"
#include "core/protocol/redis_commands/key_places.h"
#include "ring/service/engine_port.h"
#include "ring/service/request_batcher.h"
#include "ring/service/routing_decision.h"
#include "ring/service/sessions/script_messages.h"

namespace kvferry::convergence {

/// Returns an error text if any of `keys` begins with the prefix that the ring uses internally to
/// mark keys of databases other than 0. Otherwise returns an empty text.
std::string_view key_refusal_of(std::span<const std::string_view> keys);

class EnginePath final : private call::ReplySink {
 public:
  /// `routing` is the worker's copy of the engine's routing state, which the worker keeps up to
  /// date. All arguments except `ring` must outlive the EnginePath.
  EnginePath(Hub& hub, EnginePort& port, RequestBatcher& batcher, ScriptMessages& messages,
             const Routing& routing, const ring::Ring& ring);

  virtual ~EnginePath() = default;

  /// Returns the Path that a request takes under the current routing state. `bucket` is the bucket
  /// type (a key prefix with its own settings) of the request's keys, or null if they have none.
  ring::Path path_of(const redis::Request& request, const ring::Quorum::Options& options,
                     const ring::BucketType* bucket) const;
  ring::Path path_of(const memcache::Request& request, const ring::Quorum::Options& options,
                     const ring::BucketType* bucket) const;
  /// Returns the action for `request` with `convergence: on`. `plain` is the action that the
  /// request would get with `convergence: off`, and is the result unless the command needs special
  /// handling.
  ring::Action action_of(const redis::Request& request, ring::Path path, ring::Action plain) const;
  bool empties_stores(const memcache::Request& request) const;
  /// Returns whether keys of the bucket type `bucket` currently go through a replicated log.
  /// `bucket` is null for keys without a bucket type.
  bool has_log(const ring::BucketType* bucket) const;

  /// For a request whose Path normally bypasses the replication engine, such as a read at DC_ONE,
  /// returns whether the request must go through the engine after all. `replicas` are the replicas
  /// that the request would otherwise go to, nearest first.
  bool takes_plain(const call::Call& call, const redis::Request& request,
                   const ring::RoutingDecision& decision,
                   std::span<const ring::Replica> replicas) const;
  bool takes_plain(const call::Call& call, const memcache::Request& request,
                   const ring::RoutingDecision& decision,
                   std::span<const ring::Replica> replicas) const;
  /// Sends `request` to the replication engine. `decision` must name the nodes that own the
  /// request's keys. If the request contains a script that is new to this node, a SCRIPT LOAD for
  /// all nodes is also sent to `ring`.
  void send(call::Call& call, const redis::Request& request, const ring::RoutingDecision& decision,
            call::Target& ring);
  void send(call::Call& call, const memcache::Request& request,
            const ring::RoutingDecision& decision, call::Target& ring);

  // Each of these functions carries out one ring::Action: Refuse, QueryKeys, Flush, FindScripts,
  // ChangeLibraries and SendAsEval, in this order.
  void refuse(call::Call& call, const redis::Request& request) const;
  void send_query(call::Call& call, const redis::Request& request, ring::Consistency level);
  void flush(call::Call& call, bool is_flushall);
  void find_scripts(call::Call& call, const redis::Request& request);
  void change_libraries(call::Call& call, const redis::Request& request);
  void send_as_eval(call::Call& call, const redis::Request& request,
                    base::Callback<void(const redis::Request&)> send);

  /// The two note_* functions update the node's catalog of scripts for an EVAL or SCRIPT command
  /// that bypasses the replication engine.
  void note_script_command(const redis::Request& request);
  void note_unversioned_script(const redis::Request& request);
  SplitSamples& split_samples() const noexcept { return hub_.split_samples(); }
  bool is_store_ready() const noexcept { return routing_.is_store_ready; }

  /// Returns whether the settings of the bucket type `bucket` allow its keys to use a replicated
  /// log, whether or not the ring has logs yet. `bucket` is null for keys without a bucket type.
  bool may_log(const ring::BucketType* bucket) const;
  /// Converts one command of a transaction to a LogRequest. A command without keys gets an empty
  /// list of keys, to which the caller must add a placeholder key. The result is valid until the
  /// next call.
  const LogRequest& describe(const call::Origin& origin, const redis::Request& request,
                             call::Target& ring);

 private:
  class EachKey;

  bool is_versioned() const noexcept {
    return routing_.phase >= Phase::Switched || routing_.refuses_requests;
  }
  ring::Path path_of(Operation::Kind kind, const ring::Quorum::Options& options,
                     const ring::BucketType* bucket) const;
  /// Returns whether a read at DC_ONE must join a batch for the engine instead of going straight to
  /// the nearest replica. The read must do so to stay behind its client's unanswered requests, or
  /// if the nearest replica may lack the key.
  bool follows_into_batch(const call::Call& call, const ring::RoutingDecision& decision,
                          std::span<const ring::Replica> replicas) const;
  /// Returns whether the request must be refused because this node may be wrong about the key's
  /// replicas. That is the case if the settings for the key's prefix limit the number of replicas
  /// (`n_val`), and this node's ring settings differ from those of a majority of the members.
  bool doubts_bucket(const ring::RoutingDecision& decision) const;
  /// Whether the replica that a read at DC_ONE would reach may lack the key.
  bool doubts_nearest(const ring::Quorum::Options& options,
                      std::span<const ring::Replica> replicas) const;
  /// Fills in the rest of request_ from `request`. request_.keys must already hold the keys as the
  /// client has named them, and gets their database prefix here.
  void compose(const call::Origin& origin, const redis::Request& request, Operation::Kind kind);
  /// Adds `request` to a batch without splitting it. request_.keys must already hold its keys, as
  /// the client has named them.
  void send_whole(call::Call& call, const redis::Request& request,
                  const ring::RoutingDecision& decision);
  /// Passes request_, which holds the keys and the command, to the RequestBatcher.
  void add_to_batch(call::Call& call, Operation::Kind kind, const ring::RoutingDecision& decision,
                    bool runs_alone = false);
  void spread_script(const call::Origin& origin, std::string_view body, call::Target& ring);
  /// Discards the reply to the SCRIPT LOAD that spread_script() has sent.
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  std::int64_t unix_ms() const;

  Hub& hub_;
  EnginePort& port_;
  RequestBatcher& batcher_;
  call::CallPool& calls_;
  ScriptMessages& messages_;
  const Routing& routing_;
  std::vector<NodeId> ids_;  // The id of each node, indexed by the node's number in the ring.
  std::uint64_t members_sum_ = 0;
  bool has_several_racks_;
  // The following buffers are reused for each request that is being sent, to avoid allocations.
  redis::KeyPlaces places_;
  LogRequest request_;
  std::string command_;
  std::string names_;
};

}  // namespace kvferry::convergence

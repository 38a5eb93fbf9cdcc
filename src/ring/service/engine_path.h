// EnginePath: decides which requests of one ring need the engine, and sends them there.
// The engine versions the ring's keys. Each take function returns true if it has accepted `call`,
// which must then live until its reply, and false if the caller must serve the request without
// versions. The reply may come before the function returns.
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "core/protocol/redis_commands/key_places.h"
#include "ring/dynomite/versioned_path.h"
#include "ring/service/engine_port.h"
#include "ring/service/request_batcher.h"
#include "ring/service/sessions/script_messages.h"

namespace kvferry::convergence {

/// Returns the error for keys of which one could be mistaken for a key of another database.
std::string_view key_refusal_of(std::span<const std::string_view> keys);

class EnginePath final : public ring::VersionedPath, private call::ReplySink {
 public:
  /// `routing` is the worker's present one. All references outlive the path, except `ring`.
  EnginePath(Hub& hub, EnginePort& port, RequestBatcher& batcher, ScriptMessages& messages,
             const Routing& routing, const ring::Ring& ring);

  ring::Path path_of(const redis::Request& request, const ring::Quorum::Terms& terms,
                     const ring::BucketType* bucket) const override;
  ring::Path path_of(const memcache::Request& request, const ring::Quorum::Terms& terms,
                     const ring::BucketType* bucket) const override;
  bool has_log(const ring::BucketType* bucket) const override;
  bool take(call::Call& call, const redis::Request& request, const ring::Quorum::Terms& terms,
            const Owners& owners) override;
  bool take(call::Call& call, const memcache::Request& request, const ring::Quorum::Terms& terms,
            const Owners& owners) override;
  bool take_refused(call::Call& call, const redis::Request& request) override;
  bool take_keyspace(call::Call& call, const redis::Request& request,
                     ring::Consistency level) override;
  bool take_flush(call::Call& call, const redis::Request& request) override;
  bool take_flush(call::Call& call, const memcache::Request& request) override;

  const DatabaseLimits& databases() const noexcept { return routing_.databases; }
  /// Whether a log can serve the keys of `bucket`, which may be null.
  bool may_log(const ring::BucketType* bucket) const;
  /// Returns a part of a transaction, without a stand-in. It is valid until the next call.
  const LogRequest& describe(const call::Origin& origin, const redis::Request& request,
                             call::Target& ring);

 private:
  class EachKey;

  bool is_versioned() const noexcept {
    return routing_.phase >= Phase::Switched || routing_.refuses_requests;
  }
  ring::Path path_of(Operation::Kind kind, const ring::Quorum::Terms& terms,
                     const ring::BucketType* bucket) const;
  /// Whether the request enters a batch, in its own right or behind its client's earlier ones.
  bool is_batched(const call::Call& call, ring::Path path, const ring::Quorum::Terms& terms,
                  const Owners& owners) const;
  /// Whether the replica that a read at DC_ONE would reach may lack the key.
  bool doubts_nearest(const ring::Quorum::Terms& terms,
                      std::span<const ring::Replica> replicas) const;
  /// Completes request_, which has the plain keys of `request`.
  void compose(const redis::Request& request, Operation::Kind kind);
  /// Sends a request whose plain keys are in request_.
  void send_whole(call::Call& call, const redis::Request& request, const ring::Quorum::Terms& terms,
                  const Owners& owners);
  /// Sends the keys and the command in request_.
  void send(call::Call& call, Operation::Kind kind, const ring::Quorum::Terms& terms,
            const Owners& owners, bool runs_alone = false);
  void send_query(call::Call& call, const redis::Request& request, ring::Consistency level);
  /// Takes SCRIPT EXISTS, and the commands that change function libraries.
  bool take_catalog_command(call::Call& call, const redis::Request& request);
  void spread_script(const call::Origin& origin, std::string_view body, call::Target& ring);
  /// Discards the reply to spread_script().
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  std::int64_t unix_ms() const;

  Hub& hub_;
  EnginePort& port_;
  RequestBatcher& batcher_;
  call::CallPool& calls_;
  ScriptMessages& messages_;
  const Routing& routing_;
  std::vector<NodeId> ids_;  // By number in the ring.
  std::uint64_t members_sum_ = 0;
  // Scratch space for the request being sent.
  redis::KeyPlaces places_;
  LogRequest request_;
  std::string command_;
  std::string names_;
};

}  // namespace kvferry::convergence

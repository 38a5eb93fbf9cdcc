// EnginePath: decides which requests of one ring need the engine, and sends them there.
// The engine versions the ring's keys. Each take function returns true if it has accepted `call`,
// which must then live until its reply, and false if the caller must serve the request without
// versions. The reply may come before the function returns.
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "convergence/service/engine_port.h"
#include "protocol/redis_commands/key_places.h"
#include "ring/replication/versioned_path.h"

namespace kvferry::convergence {

class EnginePath final : public ring::VersionedPath {
 public:
  /// `routing` is the worker's present one. All references outlive the path, except `ring`.
  EnginePath(Hub& hub, EnginePort& port, call::CallPool& calls, const Routing& routing,
             const ring::Ring& ring);

  bool take(call::Call& call, const redis::Request& request, const ring::Quorum::Terms& terms,
            std::span<const ring::Replica> replicas) override;
  bool take(call::Call& call, const memcache::Request& request, const ring::Quorum::Terms& terms,
            std::span<const ring::Replica> replicas) override;
  bool take_refused(call::Call& call, const redis::Request& request) override;
  bool take_flush(call::Call& call, const redis::Request& request) override;
  bool take_flush(call::Call& call, const memcache::Request& request) override;

 private:
  class EachKey;

  bool is_versioned() const noexcept {
    return routing_.phase >= Phase::Switched || routing_.refuses_requests;
  }
  bool needs_engine(const ring::Quorum::Terms& terms,
                    std::span<const ring::Replica> replicas) const;
  void execute(call::Call& call, const redis::Request& request, const ring::Quorum::Terms& terms,
               std::vector<std::string> keys);
  std::int64_t unix_ms() const;

  Hub& hub_;
  EnginePort& port_;
  call::CallPool& calls_;
  const Routing& routing_;
  std::vector<NodeId> ids_;  // By number in the ring.
  std::uint64_t members_sum_ = 0;
  redis::KeyPlaces places_;
};

}  // namespace kvferry::convergence

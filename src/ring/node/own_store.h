// OwnStoreTarget: the target for this node's own store. It reports an outage of the store with the
// ring's error text, and admits requests according to the state of the node:
//
//   NORMAL        everything
//   STANDBY       nothing
//   WRITES_ONLY   writes wait here, unanswered, until the state changes; reads are refused
//   RESUMING      writes, those that have waited first
//
// Source:    ring/membership/membership_states.h
// Lifetime:  calls that wait are answered by the latest in shut().
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>

#include "call/call.h"
#include "call/target.h"
#include "request/route_request.h"
#include "ring/membership/membership_states.h"
#include "ring/membership/node_config.h"
#include "ring/replication/failure.h"

namespace kvferry::ring {

/// Bytes of writes that wait; further ones are refused.
inline constexpr std::size_t kBacklogBytesMax = std::size_t{64} << 20;

/// This node's store, and the protocol that it and the ring speak.
struct OwnStore {
  call::Target& target;
  StoreProtocol protocol;
};

class OwnStoreTarget final : public call::Target, public call::ReplySink {
 public:
  /// The store must outlive this object, or be replaced by set_store().
  explicit OwnStoreTarget(const OwnStore& store);

  /// For the requests that follow; it speaks the same protocol as the one before.
  void set_store(const OwnStore& store) noexcept { store_ = &store.target; }
  void set_state(NodeState state);
  /// Whether the state of this node keeps reads, or writes, from it.
  bool is_refused(bool is_write) const noexcept {
    return admission_of(state_, is_write) == Admission::Refuse;
  }
  /// Fails what waits, and keeps nothing any more.
  void shut();

  void send(call::Call& call, const redis::Request& request) override;
  void send(call::Call& call, const memcache::Request& request) override;
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override { call.outer_sink->on_blocked(call); }

 private:
  struct Waiting {
    call::Call* call;
    std::unique_ptr<request::RouteRequest> request;
    std::size_t bytes;
  };

  /// Whether `request`, of so many bytes, was refused or has to wait.
  template <typename Request>
  bool hold(call::Call& call, const Request& request, std::size_t bytes);
  template <typename Request>
  void forward(call::Call& call, const Request& request);

  call::Target* store_;
  const bool is_redis_;
  NodeState state_ = NodeState::Normal;
  std::deque<Waiting> backlog_;
  std::size_t backlog_bytes_ = 0;
};

}  // namespace kvferry::ring

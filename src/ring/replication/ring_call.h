// RingCall: one request, sent to several copies of its keys: what Quorum decides, done.
//
//                       +--> Call --> own store
//   parent --> RingCall +--> Call --> peer          each reply is kept until the quorum is decided;
//                       +--> Call --> peer          then one of them answers the parent
//
// While all say the same, a Unanimity stands in for the Quorum.
// A read that one copy answers is passed on while it comes, so it may have any size.
//
// Lifetime:  belongs to its home, which uses it again. It lives until all who were asked have
//            answered, which may be long after its parent was.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "call/call.h"
#include "call/relay.h"
#include "call/target.h"
#include "request/route_request.h"
#include "ring/replication/pending_reads.h"
#include "ring/replication/quorum.h"
#include "ring/replication/ring_nodes.h"
#include "ring/replication/scan_cursors.h"
#include "ring/replication/unanimity.h"

namespace kvferry::ring {

class RingCall;

/// Most bytes of a reply that is compared with others; beyond, it counts as an error.
inline constexpr std::size_t kRingReplyBytesMax = std::size_t{64} << 20;

/// Whoever lends what ring calls need, and takes them back.
class RingCallHome {
 public:
  virtual call::CallPool& calls() = 0;
  virtual RingNodes& nodes() = 0;
  virtual PendingReads& pending_reads() = 0;
  virtual const ScanCursors& scan_cursors() const = 0;
  /// `call` has asked everybody, and everybody has answered. `quorum` tells what has happened;
  /// null: all have said the same. It is not used again before this returns.
  virtual void on_over(RingCall& call, const Quorum* quorum) = 0;

 protected:
  ~RingCallHome() = default;
};

/// Relay::child_ is set only while the reply to a read streams through to the parent.
class RingCall final : public call::Relay {
 public:
  explicit RingCall(RingCallHome& home) : home_(home) {}

  /// Sends `request`, which is complete, to those of `replicas` that `terms` ask for, and answers
  /// `parent`.
  void start(call::Call& parent, const redis::Request& request, const Quorum::Terms& terms,
             std::span<const Replica> replicas);
  void start(call::Call& parent, const memcache::Request& request, const Quorum::Terms& terms,
             std::span<const Replica> replicas);

  // call::ReplySink
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void prefetch(const call::Call& call) const override;

 private:
  /// What is needed when copies do not simply agree.
  struct Ballot {
    Quorum quorum;
    std::vector<Replica> replicas;
    std::vector<std::string> replies;     // Beside replicas.
    std::vector<call::Failure> failures;  // Beside replicas.
  };

  /// The rest of start(): `request` is as servers get it.
  template <typename Request>
  void begin(call::Call& parent, const Request& request, const Quorum::Terms& terms,
             std::span<const Replica> replicas);
  Quorum& open_ballot(std::span<const Replica> replicas);
  void proceed();
  void proceed_by_ballot();
  void finish(const Quorum* quorum);
  void tell(std::string_view reply);
  call::Call& make_call(std::uint32_t replica);
  void send(const Quorum::Ask& ask, const Replica& replica, const request::RedisAsk& request);
  void send(const Quorum::Ask& ask, const Replica& replica, const memcache::Request& request);
  request::RouteRequest& held_request();
  void ask_stand_ins();
  void track_order(const request::RedisAsk& request, const Quorum::Terms& terms);
  template <typename Request>
  void track_order(const Request& request, const Quorum::Terms& terms);
  bool may_pass(const call::ReplyPart& part) const;
  call::Flow pass(call::Call& call, const call::ReplyPart& part);
  void learn(std::uint32_t replica, const call::ReplyPart& part, std::string_view bytes);
  void answer_parent();
  void answer_page(std::string_view page, std::uint32_t replica);

  RingCallHome& home_;
  call::Call* parent_ = nullptr;  // Null once it was answered.
  bool holds_request_ = false;
  bool is_unanimous_ = false;  // Else the ballot is open.
  bool is_redis_ = true;       // What the parent has asked was a request of Redis.
  bool is_single_ = false;     // One copy answers: a read at DC_ONE.
  bool is_asking_ = false;     // Requests are being sent; what comes back at once waits for that.
  Unanimity unanimity_;
  // A reply that agrees reads only the members above, which a link prefetches.
  call::Origin origin_;  // Of the parent, for replicas that are asked after it was answered.
  RequestSpan span_;
  // Both lie apart, and are made at their first use: most requests need neither.
  std::unique_ptr<Ballot> ballot_;
  std::unique_ptr<request::RouteRequest> request_;  // For those who are asked later.
  PendingReads::Ticket ticket_;  // Registered while this is a read that may fail over.
  /// Calls to replicas, except those that are known not to have been sent.
  std::uint32_t calls_that_may_run_ = 0;
};

}  // namespace kvferry::ring

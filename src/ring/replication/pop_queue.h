// PopQueue: SPOP among copies that would each pick other members.
//
//   SPOP --> the copy in the own rack --members--> SREM --> all copies --> the client
//                                     \--none, or an error--> the client
//
// The copy that has picked gets the SREM too, in case another client has added a member again in
// between. Later requests of the same client wait until the SREM is sent, whatever their keys.
//
// Memory:    a copy of each request that waits; sessions limit how many they have outstanding.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <span>

#include "call/call.h"
#include "request/route_command.h"
#include "ring/replication/request_plan.h"
#include "ring/replication/ring_call.h"

namespace kvferry::ring {

/// Whoever sends what a PopQueue lets go.
class PopQueueHome {
 public:
  /// Lends one that is started at once.
  virtual RingCall& take_ring_call() = 0;
  /// Sends a request whose turn has come.
  virtual void dispatch(call::Call& call, const redis::Request& request,
                        const LevelOverride& wanted) = 0;

 protected:
  ~PopQueueHome() = default;
};

class PopQueue {
 public:
  /// Both outlive it.
  PopQueue(PopQueueHome& home, call::CallPool& calls);
  ~PopQueue();

  /// Whether `call` has to go through hold().
  bool must_hold(const call::Call& call) const { return lanes_.contains(call.origin.lane); }
  /// Dispatches `request` when those before it are sent.
  void hold(call::Call& call, const redis::Request& request, const LevelOverride& wanted);
  /// As RingCall::start(), for SPOP.
  void pop(call::Call& call, const redis::Request& request, const Quorum::Terms& terms,
           std::span<const Replica> replicas);

 private:
  class Pop;
  struct Held {
    call::Call* call = nullptr;
    request::RouteCommand command;
    LevelOverride wanted;
  };
  struct Lane {
    std::list<Held> held;
    bool is_picking = false;
    bool is_advancing = false;  // Replies may come, and bring requests, while one is sent.
  };

  void on_picked(std::uint64_t lane_number);

  PopQueueHome& home_;
  call::CallPool& calls_;
  std::map<std::uint64_t, Lane> lanes_;
  std::list<Pop> pops_;
};

}  // namespace kvferry::ring

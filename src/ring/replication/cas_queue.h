// CasQueue: memcached's `cas` among copies that each have CAS uniques of their own.
//
//   cas --> the copy in the own rack --STORED--> set --> the other copies --> the client
//                                    \--anything else--> the client
//
// `gets` tells the unique of that same copy. So `cas` is atomic among the clients of one rack.
// Requests for the key that come meanwhile wait, or other copies would see them before the `set`.
//
// Memory:    a copy of each request that waits; sessions limit how many they have outstanding.
// Threads:   one worker.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>

#include "call/call.h"
#include "ring/replication/quorum.h"
#include "ring/replication/ring_call.h"

namespace kvferry::ring {

class CasQueue {
 public:
  /// `calls` outlives it. `take_ring_call` lends one that is started at once.
  CasQueue(call::CallPool& calls, std::function<RingCall&()> take_ring_call);
  ~CasQueue();

  /// Whether `request`, which has one key, has to go through send().
  bool wants(const memcache::Request& request) const {
    return request.command == memcache::Command::Cas || lines_.contains(request.key);
  }
  /// As RingCall::start().
  void send(call::Call& call, const memcache::Request& request, const Quorum::Terms& terms,
            std::span<const Replica> replicas);

 private:
  class Line;

  call::CallPool& calls_;
  std::function<RingCall&()> take_ring_call_;
  std::map<std::string, std::unique_ptr<Line>, std::less<>> lines_;  // By key.
};

}  // namespace kvferry::ring

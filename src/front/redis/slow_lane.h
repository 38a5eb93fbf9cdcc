// SlowLane: what a client of Redis sends there goes over connections that carry slow requests only
// (slow_lane), so that others need not wait behind it. Those of the same client do: their
// connections are other ones, and keys have to see its requests in their order.
//
// Threads: one worker.
#pragma once

#include "call/target.h"
#include "front/redis/resp_client.h"

namespace kvferry::front {

class SlowLane final : public call::Target {
 public:
  using call::Target::send;
  explicit SlowLane(RespClient& client) : client_(client) {}

  /// For the request that comes next.
  void lead_to(call::Target& target) { target_ = &target; }

  void send(call::Call& call, const redis::Request& request) override {
    target_->send(call, request);
    client_.begin_lane();
  }

 private:
  RespClient& client_;
  call::Target* target_ = nullptr;
};

}  // namespace kvferry::front

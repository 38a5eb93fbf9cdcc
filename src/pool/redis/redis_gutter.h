// RedisGutter: where the keys of a pool go whose server is down (on_down: pool): another pool, or
// the embedded store, in which what is written lives no longer than gutter_ttl.
//
//   read  --> the gutter
//   write --> the gutter --its answer, then PEXPIRE key gutter_ttl LT for each key--> the answer
//
// Nothing is watched there and nobody waits: the keys return to their server without notice.
// Lifetime:  of its RedisPool; a write on its way lives by itself.
// Threads:   one worker.
#pragma once

#include "base/clock.h"
#include "call/target.h"
#include "pool/pool_context.h"
#include "protocol/redis_commands/request.h"

namespace kvferry::pool {

class RedisGutter {
 public:
  explicit RedisGutter(const PoolContext& context) : context_(context) {}

  /// Null: there is none. It outlives this, or is replaced.
  void lead_to(call::Target* target, base::Millis ttl) {
    target_ = target;
    ttl_ = ttl;
  }
  bool is_there() const { return target_ != nullptr; }

  void send(call::Call& call, const redis::Request& request);
  void execute(call::Call& call, const redis::Block& block);

 private:
  PoolContext context_;
  call::Target* target_ = nullptr;
  base::Millis ttl_{0};
};

}  // namespace kvferry::pool

// RedisGutter sends the keys of a Redis server that is down to another pool or to the embedded
// store (`on_down: pool`). It caps the expiry of what is written there at gutter_ttl.
//
//   read  --> the gutter
//   write --> the gutter --its reply, then PEXPIRE key gutter_ttl LT for each key--> the reply
//
// WATCH and blocking commands do not use the gutter, because keys return to their server without
// notice.
//
// Lifetime: the RedisPool owns it. A write in flight owns itself.
// Threads: one worker.
#pragma once

#include "core/base/clock.h"
#include "core/call/target.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/pool/pool_context.h"

namespace kvferry::pool {

class RedisGutter {
 public:
  explicit RedisGutter(const PoolContext& context) : context_(context) {}

  /// Sets the gutter, or null for none. `target` must outlive this object, or be replaced first.
  void lead_to(call::Target* target, base::Millis ttl) {
    target_ = target;
    ttl_ = ttl;
  }
  bool is_there() const { return target_ != nullptr; }
  call::Target* target() const { return target_; }

  /// These pass a request or a transaction to the gutter, and answer `call`. They require
  /// is_there(), and a write needs its target until it is answered, even after lead_to().
  void send(call::Call& call, const redis::Request& request);
  void execute(call::Call& call, const redis::Block& block);

 private:
  PoolContext context_;
  call::Target* target_ = nullptr;
  base::Millis ttl_{0};
};

}  // namespace kvferry::pool

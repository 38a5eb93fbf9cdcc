// RedisUpload: a large request that has come whole, on its way over a connection that carries
// nothing else, so that it holds up nobody. It is fed as fast as the server takes it, as a value
// that comes from a client is.
//
// Its client has nothing else outstanding (front::RespClient sees to that), so that requests on two
// connections cannot overtake each other.
// Lifetime:  from start() to the last part of the parent's reply.
// Threads:   one worker.
#pragma once

#include <cstddef>

#include "backend/backend.h"
#include "base/byte_chain.h"
#include "call/call.h"
#include "call/relay.h"
#include "net/loop.h"
#include "pool/pool_context.h"
#include "protocol/redis_commands/request.h"

namespace kvferry::pool {

class RedisUpload final : public call::Relay, public call::BodySource {
 public:
  /// Sends `request`, which is that of `parent`, over an exclusive link of `lane`.
  static void start(const PoolContext& context, backend::Backend& lane, call::Call& parent,
                    base::ByteChain request);

  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override;
  void resume_body(call::Call& call) override;
  void discard_body(call::Call& call) override;

 private:
  RedisUpload(const PoolContext& context, call::Call& parent, base::ByteChain request);

  void feed();

  PoolContext context_;
  call::Call& parent_;
  base::ByteChain rest_;  // What was not passed on.
  net::Task feed_task_;
};

}  // namespace kvferry::pool

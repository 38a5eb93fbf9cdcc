// RedisUpload sends a large, fully received request over an exclusive connection, so that it causes
// no head-of-line blocking. It writes only as fast as the server reads, like a streamed value.
//
// The client must have nothing else outstanding, or its requests on two connections could overtake
// each other. front::RespReader ensures that.
//
// Lifetime: from start() to the last part of the parent's reply.
// Threads: one worker.
#pragma once

#include <cstddef>

#include "core/base/byte_chain.h"
#include "core/call/call.h"
#include "core/call/relay.h"
#include "core/net/loop.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/backend/backend.h"
#include "proxy/pool/pool_context.h"

namespace kvferry::pool {

class RedisUpload final : public call::Relay, public call::BodySource {
 public:
  /// Sends `request` over an exclusive link of `lane`, and answers `parent`.
  /// `lane` holds one server's connections (links) for the request's RESP version and database.
  /// `parent` is the client's call. The object destroys itself.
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
  base::ByteChain rest_;  // The unsent part of the request.
  net::Task feed_task_;
};

}  // namespace kvferry::pool

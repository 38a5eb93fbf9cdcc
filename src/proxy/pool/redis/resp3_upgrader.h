// Resp3Upgrader converts a RESP2 reply to RESP3, for a RESP3 client whose server may not support
// it.
// A lane holds one server's connections for one RESP version and database.
//
// The handshake of a connection shows whether the server supports RESP3, before the first reply
// arrives. Only requests to servers that have not confirmed RESP3 need an upgrader.
//
// Source: core/protocol/redis_commands/reply_shapes.h.
// Lifetime: from over() to the last part of the parent's reply.
// Threads: one worker.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/call/call.h"
#include "core/call/relay.h"
#include "core/protocol/redis_commands/reply_lifter.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/backend/backend.h"
#include "proxy/pool/kept_backends.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/redis/redis_backend.h"

namespace kvferry::pool {

class Resp3Upgrader final : public call::Relay, public call::BodySink, public call::BodySource {
 public:
  using Kept = KeptBackends<RedisBackend>;

  /// Returns the call to send to `lane` in place of `call`, or `call` itself if no conversion can
  /// be needed.
  static call::Call& over(const PoolContext& context, const backend::Backend& lane,
                          call::Call& call, const redis::Request& request) {
    const bool is_sure = request.version == resp::Version::Two ||
                         lane.version_answer() == backend::Backend::VersionAnswer::Yes;
    return is_sure ? call : wrap(context, {.lane = &lane}, call, request);
  }
  /// Does the same for a request that goes to several backends of `kept`.
  static call::Call& over(const PoolContext& context, const Kept& kept, call::Call& call,
                          const redis::Request& request);
  /// Does the same for a transaction.
  static call::Call& over(const PoolContext& context, const backend::Backend& lane,
                          call::Call& call, const redis::Block& block);
  /// Does the same for a target that always replies in RESP2.
  /// The caller must send the call that any of these returns, and a `lane` or `kept` must live
  /// until it is answered.
  static call::Call& always(const PoolContext& context, call::Call& call,
                            const redis::Request& request) {
    return wrap(context, {}, call, request);
  }
  /// Starts a streamed request, as Backend::start_upload() does.
  static void start_upload(const PoolContext& context, backend::Backend& lane, call::Call& call,
                           const redis::Request& request);

  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override;
  call::Flow on_body(call::Call& call, std::string_view bytes, bool is_last) override;
  void on_body_lost(call::Call& call) override;
  void resume_body(call::Call& call) override;
  void discard_body(call::Call& call) override;

 private:
  /// The possible sources of the reply: one lane, or a pool's backends in one database. If neither
  /// is set, the reply is always RESP2.
  struct Answerers {
    const backend::Backend* lane = nullptr;
    const Kept* kept = nullptr;
    std::uint32_t database = 0;
  };

  Resp3Upgrader(const PoolContext& context, const Answerers& answerers, call::Call& parent,
                redis::ReplyLifter lifter);

  static call::Call& wrap(const PoolContext& context, const Answerers& answerers, call::Call& call,
                          const redis::Request& request);
  call::Call& start();
  bool is_needed() const;

  PoolContext context_;
  Answerers answerers_;
  call::Call& parent_;
  redis::ReplyLifter lifter_;
  std::string text_;
  bool is_lifting_ = false;
  bool has_passed_ = false;  // The parent's sink has received part of the reply.
  bool* is_gone_ = nullptr;  // Lets a caller detect that this object was destroyed.
};

}  // namespace kvferry::pool

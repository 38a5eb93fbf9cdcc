// Resp3Upgrader: stands between a client that speaks version 3 of the protocol and a server that
// may not have it: then the reply is in version 2, and is turned into what version 3 has in its
// place.
//
// Whether a server has the version is known once a connection to it was greeted, which is before
// the first reply on it. So only requests to servers that have not said yes are sent through one.
// Source:    protocol/redis_commands/reply_shapes.h
// Lifetime:  from over() to the last part of the parent's reply.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "backend/backend.h"
#include "call/call.h"
#include "call/relay.h"
#include "pool/kept_backends.h"
#include "pool/pool_context.h"
#include "pool/redis/redis_backend.h"
#include "protocol/redis_commands/reply_lifter.h"
#include "protocol/redis_commands/request.h"

namespace kvferry::pool {

class Resp3Upgrader final : public call::Relay, public call::BodySink, public call::BodySource {
 public:
  using Kept = KeptBackends<RedisBackend>;

  /// The call to send in the place of `call`: that itself, where nothing is in doubt. `request`
  /// goes to `lane` alone, ...
  static call::Call& over(const PoolContext& context, const backend::Backend& lane,
                          call::Call& call, const redis::Request& request) {
    const bool is_sure = request.version == resp::Version::Two ||
                         lane.version_answer() == backend::Backend::VersionAnswer::Yes;
    return is_sure ? call : wrap(context, {.lane = &lane}, call, request);
  }
  /// ... to several of `kept`, ...
  static call::Call& over(const PoolContext& context, const Kept& kept, call::Call& call,
                          const redis::Request& request);
  /// ... or is a transaction.
  static call::Call& over(const PoolContext& context, const backend::Backend& lane,
                          call::Call& call, const redis::Block& block);
  /// The same where everybody who may answer is asked in version 2 only.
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
  /// Who may answer: one lane, or the backends of a pool in a database; neither: somebody who does
  /// not know version 3.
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
  bool has_passed_ = false;  // The parent's sink has taken something.
  bool* is_gone_ = nullptr;  // Of whoever wants to know that this has ended.
};

}  // namespace kvferry::pool

// RedisRandomKey implements RANDOMKEY for a pool. It asks a random shard, and moves on to the next
// while shards are empty. It returns null only if every shard does.
//
// All shards are equally likely, so the keys of a small shard are returned more often.
//
// Lifetime: from start() to the last part of the parent's reply.
// Threads: one worker.
#pragma once

#include <cstdint>
#include <string>

#include "core/call/call.h"
#include "core/call/relay.h"
#include "core/net/loop.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/pool/kept_backends.h"
#include "proxy/pool/redis/redis_backend.h"

namespace kvferry::pool {

class RedisRandomKey final : public call::Relay {
 public:
  using Kept = KeptBackends<RedisBackend>;

  /// Runs `request` and answers `parent`. `kept` must have at least one backend.
  /// `kept` must live until `parent` is answered. The object destroys itself.
  static void start(const PoolContext& context, Kept& kept, call::Call& parent,
                    const redis::Request& request);

  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override;

 private:
  RedisRandomKey(const PoolContext& context, const Kept& kept, call::Call& parent,
                 const redis::Request& request, std::uint32_t first)
      : context_(context),
        kept_(kept),
        parent_(parent),
        version_(request.version),
        database_(request.database),
        first_(first),
        left_(static_cast<std::uint32_t>(kept.primaries().size())),
        ask_task_(net::Task::Callback::to<&RedisRandomKey::ask>(this)) {}

  void ask();

  PoolContext context_;
  const Kept& kept_;
  call::Call& parent_;
  std::string error_;                                       // The first error.
  call::FailureKind error_kind_ = call::FailureKind::None;  // The kind of error_.
  bool may_have_run_ = false;                               // A backend may have run the command.
  resp::Version version_;
  std::uint32_t database_;
  std::uint32_t first_;
  std::uint32_t left_;  // Shards that have not been asked yet.
  net::Task ask_task_;  // Defers the next request until the reply callback has returned.
};

}  // namespace kvferry::pool

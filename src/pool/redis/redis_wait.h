// RedisWait: WAIT and WAITAOF over a pool: how many replicas have got what was written before.
// Every server is asked on a connection that nobody else uses meanwhile, since it answers nothing
// else until it has counted; the smallest number is the answer.
//
//   pin of each backend:  PING, a marker, WAIT n ms  -->  :replicas  -->  the least of them
//
// A server counts for the last command of the connection that asks. PING makes that a command that
// came after all that its client has written, so the answer is never better than the truth. From
// Redis 7.2 on only a replicated command counts, so a marker follows that the server replicates.
// Lifetime:  the client's, as of every RedisPin.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "call/call.h"
#include "call/redis_pin.h"
#include "pool/kept_backends.h"
#include "pool/pool_context.h"
#include "pool/redis/redis_backend.h"
#include "protocol/redis_commands/request.h"

namespace kvferry::pool {

class RedisWait final : public call::RedisPin, public call::ReplySink {
 public:
  using Kept = KeptBackends<RedisBackend>;

  /// For `request`, which is WAIT or WAITAOF. Null when a backend has no connection to give: `call`
  /// is answered then.
  static call::RedisPinPtr make(const PoolContext& context, const Kept& kept, call::Call& call,
                                const redis::Request& request);

  bool is_lost() const override { return false; }
  void send(call::Call& call, const redis::Request& request) override;
  /// Nobody has a transaction here.
  void execute(call::Call& call, const redis::Block& block) override;
  /// Answers 0: it ends soon by itself.
  void unblock(call::Call& asker, call::Unblocking how) override;
  void release() override;

  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;

 private:
  RedisWait(const PoolContext& context, const Kept& kept) : context_(context), kept_(kept) {}
  ~RedisWait() = default;

  void ask(std::size_t index, const redis::Request& request, std::uint32_t tag);
  void send_marker(std::size_t index, const redis::Request& like);
  void end_one();

  PoolContext context_;
  const Kept& kept_;
  std::vector<call::RedisPinPtr> pins_;
  std::vector<std::string> replies_;     // In the order of pins_.
  std::vector<call::Failure> failures_;  // Beside replies_.
  call::Call* parent_ = nullptr;
  std::size_t left_ = 0;       // Answers that have not come.
  bool lacks_marker_ = false;  // A node of a cluster has refused the marker.
};

}  // namespace kvferry::pool

// RedisWait: WAIT and WAITAOF over a pool: how many replicas have got what was written before.
// Every server is asked on a connection that nobody else uses meanwhile, since it answers nothing
// else until it has counted; the smallest number is the answer.
//
//   pin of each backend:  PING, a marker, WAIT n ms  -->  :replicas  -->  the least of them
//
// A server counts for the last command of the connection that asks. PING makes that a command that
// came after all that its client has written, so the answer is never better than the truth. From
// Redis 7.2 on only a replicated command counts, so a marker follows that the server replicates.
//
// If a server refuses the marker, one more question shows whether it needs one. If so, a node that
// has redirected the marker is asked again with another slot, and any other refusal is an error.
//
// Lifetime:  the client's, as of every RedisPin.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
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
  enum class Question : std::uint8_t { Ping, Marker, Count, Version };

  struct Marker {
    std::string refusal;            // The error with which the server has refused the last one.
    std::uint32_t next_number = 0;  // Where the search for a cluster's next key begins.
    std::uint32_t attempts = 0;
  };

  RedisWait(const PoolContext& context, const Kept& kept)
      : context_(context), snapshot_(kept.shared_snapshot()) {}
  ~RedisWait() = default;

  void ask(std::size_t index, Question question, std::span<const std::string_view> words);
  void ask_count(std::size_t index);
  void send_marker(std::size_t index);
  void on_marker(std::size_t index, const call::ReplyPart& part);
  void on_count(std::size_t index, const call::ReplyPart& part);
  void on_version(std::size_t index, const call::ReplyPart& part);
  void fail_for_marker(std::size_t index);
  bool is_cluster() const;
  void end_one();

  PoolContext context_;
  std::shared_ptr<const PoolSnapshot> snapshot_;  // Its primaries are in the order of pins_.
  std::vector<call::RedisPinPtr> pins_;
  std::vector<std::string> replies_;     // In the order of pins_.
  std::vector<call::Failure> failures_;  // Beside replies_.
  std::vector<Marker> markers_;          // Beside replies_.
  std::vector<std::string> words_;       // Of the request, with its bounded time.
  base::SteadyTime sent_at_{};           // When that time began.
  resp::Version version_ = resp::Version::Two;
  std::uint32_t database_ = 0;
  call::Call* parent_ = nullptr;
  std::size_t left_ = 0;  // Answers that have not come.
};

}  // namespace kvferry::pool

// RedisBroadcast sends one command to all primaries of a pool, including a cluster's spares
// (fleet/spares.h), and merges their replies as the command table specifies.
//
// If a backend is unreachable or exceeds the pool's broadcast_timeout, the client gets an error and
// never a partial sum. Late replies are dropped. Replies are buffered whole, within the limits of
// merge_limit.h, and the merged reply is streamed to the client. The class allocates, because it is
// not on the steady request path.
//
// Lifetime: from start() until all backends have replied and the parent has its reply.
// Threads: one worker.
#pragma once

#include <cstddef>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/call/call.h"
#include "core/net/loop.h"
#include "core/net/timer.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/fanout/merge_limit.h"
#include "proxy/pool/kept_backends.h"
#include "proxy/pool/redis/redis_backend.h"

namespace kvferry::pool {

/// The size of the parts in which a merged reply is streamed.
inline constexpr std::size_t kMergedPartBytes = std::size_t{64} * 1024;

class RedisBroadcast final : public call::ReplySink, public call::ReplySource {
 public:
  using Kept = KeptBackends<RedisBackend>;
  /// Merges whole replies in place of fanout::merge_replies(), with the same contract.
  using Combine = std::function<bool(std::span<const std::string> replies, std::string& merged)>;

  struct Merging {
    redis::Merge merge;
    std::string expected{};  // If set, any other merged reply is an error.
    Combine combine{};
  };

  /// Sends the complete `request` to all backends of `kept`, and answers `parent` with the merged
  /// reply.
  /// `kept` must live until all backends have replied. The object destroys itself.
  static void start(const PoolContext& context, const Kept& kept, call::Call& parent,
                    const redis::Request& request, Merging merging);

  call::Flow on_reply(call::Call& call, const call::ReplyPart& reply) override;
  void resume(call::Call& call) override;
  void discard(call::Call& call) override;

 private:
  RedisBroadcast(const PoolContext& context, const Kept& kept, call::Call& parent,
                 const redis::Command& command, Merging merging);

  const backend::PoolOptions& options() const { return kept_.options(); }
  bool is_refused() const { return refusal_ != fanout::MergeRefusal::None; }
  void send(call::Call& parent, const redis::Request& request);
  void take(std::string& reply, const call::ReplyPart& part);
  void drop_replies();
  void charge(std::size_t bytes);
  void on_timeout();
  void drop_absent_spares();
  void answer_merged();
  void answer_first_success();
  void answer_failed();
  /// Answers with the reply of the backend at `index`.
  void answer_with(std::size_t index);
  void answer(std::string line, call::Failure failure);
  void pass_on();
  void leave_if_over();

  PoolContext context_;
  const Kept& kept_;
  call::Call* parent_;  // Null once it has its whole reply.
  const redis::Command& command_;
  redis::Merge merge_;
  std::string expected_;
  const Combine combine_;
  net::Timer timer_;
  net::Task resume_task_;
  std::vector<std::string> replies_;     // By backend; empty until it replies.
  std::vector<call::Failure> failures_;  // Parallel to replies_.
  std::vector<bool> is_over_;            // By backend: its reply is complete.
  std::size_t left_ = 0;                 // Pending backends, plus one while sending.
  std::size_t primary_count_ = 0;        // The backends whose replies are required come first.
  std::size_t kept_bytes_ = 0;
  std::size_t charged_bytes_ = 0;  // The budget charged for the replies, then for the merged one.
  std::string merged_;
  call::Failure failure_{};  // The failure that goes with merged_.
  std::size_t passed_bytes_ = 0;
  fanout::MergeRefusal refusal_ = fanout::MergeRefusal::None;
  bool is_answered_ = false;  // merged_ is the reply.
  bool is_paused_ = false;
  bool is_discarding_ = false;
};

}  // namespace kvferry::pool

// RedisWait implements WAIT and WAITAOF for a pool. It asks every primary on a pinned connection,
// because these commands block, and returns the smallest count.
// A pin is a backend connection reserved for one client.
//
//   a pin to each primary:  PING, a marker, WAIT n ms  -->  :replicas  -->  the minimum
//
// A server counts the replicas that have reached the last command of the calling connection. PING
// runs after all of the client's writes, so the count is never too high. Since Redis 7.2 only a
// replicated command counts, so a marker command follows that the server replicates.
//
// If a server refuses the marker, its version shows whether it needs one. If it does, a redirected
// marker is retried with another slot, and any other refusal is an error.
//
// Lifetime: the client owns it, as it owns every RedisPin.
// Threads: one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "core/call/call.h"
#include "core/call/redis_pin.h"
#include "core/call/reply_callbacks.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/pool/kept_backends.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/redis/redis_backend.h"

namespace kvferry::pool {

class RedisWait final : public call::RedisPin {
 public:
  using Kept = KeptBackends<RedisBackend>;

  /// `request` must be WAIT or WAITAOF. If a backend has no free pin, this answers `call` and
  /// returns null.
  /// Otherwise nothing is sent until the caller passes the request to send().
  static call::RedisPinPtr make(const PoolContext& context, const Kept& kept, call::Call& call,
                                const redis::Request& request);

  bool is_lost() const override { return false; }
  void send(call::Call& call, const redis::Request& request) override;
  /// Fails, because this pin cannot run a transaction.
  void execute(call::Call& call, const redis::Block& block) override;
  /// Replies with 0, because the wait is bounded and ends soon by itself.
  void unblock(call::Call& asker, call::Unblocking how) override;

 private:
  using Handler = void (RedisWait::*)(std::size_t index, const call::WholeReply& reply);

  struct Marker {
    std::string refusal;            // The error with which the server has refused the last one.
    std::uint32_t next_number = 0;  // Where the search for a cluster's next key begins.
    std::uint32_t attempts = 0;
  };

  RedisWait(const PoolContext& context, const Kept& kept)
      : context_(context), snapshot_(kept.shared_snapshot()) {}
  /// Closing the pins answers what is outstanding, and with that the client's call.
  ~RedisWait() override { pins_.clear(); }

  /// `handler` may be null.
  void ask(std::size_t index, Handler handler, std::span<const std::string_view> words);
  void ask_count(std::size_t index);
  void send_marker(std::size_t index);
  void on_marker(std::size_t index, const call::WholeReply& reply);
  void on_count(std::size_t index, const call::WholeReply& reply);
  void on_version(std::size_t index, const call::WholeReply& reply);
  void fail_for_marker(std::size_t index);
  bool is_cluster() const;
  void end_one();

  PoolContext context_;
  std::shared_ptr<const PoolSnapshot> snapshot_;  // Its primaries are in the order of pins_.
  std::vector<call::RedisPinPtr> pins_;
  std::vector<std::string> replies_;     // In the order of pins_.
  std::vector<call::Failure> failures_;  // Parallel to replies_.
  std::vector<Marker> markers_;          // Parallel to replies_.
  std::vector<std::string> words_;       // The request, with its timeout capped.
  base::SteadyTime sent_at_{};           // The start of that timeout.
  resp::Version version_ = resp::Version::Two;
  std::uint32_t database_ = 0;
  call::Call* parent_ = nullptr;
  std::size_t left_ = 0;  // Outstanding replies.
};

}  // namespace kvferry::pool

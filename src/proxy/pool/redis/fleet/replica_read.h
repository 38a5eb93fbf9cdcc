// ReplicaRead: one read that the read policy places. It keeps a copy of the request, and sends it
// to one other server if the first one fails or reports that it cannot serve.
//
// Lifetime:  from start() to the last part of the parent's reply.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/call/call.h"
#include "core/call/relay.h"
#include "core/net/loop.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/fanout/room.h"
#include "proxy/pool/redis/fleet/read_plan.h"

namespace kvferry::pool {

class ReplicaReads;

class ReplicaRead final : public call::Relay {
 public:
  /// Sends the complete `request` to `candidate`, a server of `shard`, and answers `parent`, the
  /// client's call. `home` must live until then. The object destroys itself.
  static void start(ReplicaReads& home, std::uint32_t shard, const ReadCandidate& candidate,
                    call::Call& parent, const redis::Request& request);

  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override;

 private:
  ReplicaRead(ReplicaReads& home, call::Call& parent);

  call::Call& make_child();
  /// Returns false if there is no other server to ask. Otherwise this object may be gone.
  bool fall_back(call::Call& failed, bool is_redirected);
  /// Sends the request to `next`, or through the pool if that is null. This object may be gone
  /// then.
  void send_again(const ReadCandidate* next);
  void place_anew() { send_again(nullptr); }

  ReplicaReads& home_;
  call::Call& parent_;
  redis::QueuedCommand command_;
  redis::Block request_;  // Its bytes follow this object in memory.
  fanout::Room room_;
  net::Task resume_task_;
  std::uint32_t shard_ = 0;
  std::uint32_t server_ = 0;      // The server that was asked first.
  std::uint32_t generation_ = 0;  // The snapshot to which these two indexes refer.
  bool has_fallen_back_ = false;
  bool is_at_primary_ = false;  // The pool's own path has the request, and follows redirects.
};

}  // namespace kvferry::pool

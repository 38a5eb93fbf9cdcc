// NotedWrite: keeps a write in RecentWrites from the moment it is sent until it is answered.
// RecentWrites keeps the writing client's reads on the primary, for `read_your_writes`.
//
// Lifetime:  from send() to the last part of the parent's reply.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/call/call.h"
#include "core/call/relay.h"
#include "proxy/fanout/room.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/redis/fleet/recent_writes.h"

namespace kvferry::pool {

class NotedWrite final : public call::Relay, public call::BodySink, public call::BodySource {
 public:
  /// Passes the call that takes the place of `parent` to `forward`. The request may be streamed.
  /// `forward(call)` runs before this returns, and must send that call. `writes` must live until
  /// `parent`, the client's call, is answered.
  template <typename Forward>
  static void send(const PoolContext& context, RecentWrites& writes, std::uint32_t shard,
                   call::Call& parent, Forward forward) {
    NotedWrite& write = make(context, writes, shard, parent);
    bool is_gone = false;
    write.is_gone_ = &is_gone;
    forward(*write.child_);
    if (!is_gone) {
      write.on_sent();
    }
  }

  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override;
  call::Flow on_body(call::Call& call, std::string_view bytes, bool is_last) override;
  void on_body_lost(call::Call& call) override;
  void resume_body(call::Call& call) override;
  void discard_body(call::Call& call) override;

 private:
  NotedWrite(const PoolContext& context, RecentWrites& writes, call::Call& parent)
      : context_(context), writes_(writes), parent_(parent) {}

  static NotedWrite& make(const PoolContext& context, RecentWrites& writes, std::uint32_t shard,
                          call::Call& parent);
  void on_sent();

  PoolContext context_;
  RecentWrites& writes_;
  call::Call& parent_;
  RecentWrites::Ticket ticket_;
  fanout::Room room_;
  bool* is_gone_ = nullptr;  // Lets send() detect a reply that arrives at once.
};

}  // namespace kvferry::pool

// StandIns: placeholder calls that keep a link's order after reads were resent on another link.
// They discard the replies that still arrive on the old link.
//
// Threads: one worker.
// Lifetime: This object owns each placeholder until its last reply part. The placeholders must be
//           answered in the order in which they were added.
#pragma once

#include <deque>

#include "core/base/check.h"
#include "core/call/call.h"

namespace kvferry::backend {

class StandIns final : public call::ReplySink {
 public:
  /// Returns a placeholder that expects the same replies as `moved`.
  call::Call& add(const call::Call& moved) {
    call::Call& call = calls_.emplace_back();
    call.sink = this;
    call.source = moved.source;
    call.command = moved.command;
    call.reply_kind = moved.reply_kind;
    call.redis_command = moved.redis_command;
    call.is_wide = moved.is_wide;
    call.reply_count = moved.reply_count;
    call.origin.started = moved.origin.started;
    call.written_to = moved.written_to;
    call.sent_at_ms = moved.sent_at_ms;
    return call;
  }
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override {
    if (part.is_last) {
      KVF_CHECK(&call == &calls_.front());  // A link answers in order.
      calls_.pop_front();
    }
    return call::Flow::Continue;
  }

 private:
  std::deque<call::Call> calls_;
};

}  // namespace kvferry::backend

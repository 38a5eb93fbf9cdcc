// LaterReply lets another thread answer a call.
//
// If it is destroyed unanswered, for example because that thread has stopped, the call gets an
// error, so the client never waits forever.
//
// Lifetime:  The code that will answer holds it. The call lives until it is answered.
// Threads:   Any thread may answer, but only one at a time. The reply is delivered on the loop of
//            the call's worker.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "core/call/call.h"
#include "core/call/target.h"
#include "core/net/mailbox.h"

namespace kvferry::front {

class LaterReply {
 public:
  /// Construct it on the call's worker, whose mailbox is `owner`.
  LaterReply(call::Call& call, std::shared_ptr<net::Mailbox> owner) noexcept
      : call_(&call), origin_(call.origin), owner_(std::move(owner)) {}
  LaterReply(const LaterReply&) = delete;
  LaterReply& operator=(const LaterReply&) = delete;
  ~LaterReply() {
    answer("-ERR kvferry: the process is shutting down\r\n",
           call::outcome_unknown(call::FailureKind::Rejected));
  }

  /// Sends the complete `reply`, which is an error if `failure` is set. Later calls do nothing.
  /// `reply` must not be empty.
  void answer(std::string reply, call::Failure failure = {}) {
    call::Call* const call = std::exchange(call_, nullptr);
    if (call == nullptr) {
      return;
    }
    owner_->post([call, reply = std::move(reply), failure] {
      if (failure) {
        call::fail(*call, reply, failure);
      } else {
        call::answer(*call, reply, call::redis_reply_code(reply[0], reply[1]));
      }
    });
  }
  /// Returns a copy of the call's origin that other threads may read, for making child calls.
  const call::Origin& origin() const noexcept { return origin_; }

 private:
  call::Call* call_;  // Null once it is answered.
  call::Origin origin_;
  std::shared_ptr<net::Mailbox> owner_;
};

}  // namespace kvferry::front

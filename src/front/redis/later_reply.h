// LaterReply: the answer to a call that other threads have to say something about first.
//
// Answered once; when it is dropped without that (a thread has ended with what it had to do), the
// call gets an error, so that nobody waits for ever.
// Lifetime:  held by whoever is to answer; the call lives until then.
// Threads:   any. The call is answered on the loop of its worker.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "call/call.h"
#include "call/target.h"
#include "net/mailbox.h"

namespace kvferry::front {

class LaterReply {
 public:
  LaterReply(call::Call& call, std::shared_ptr<net::Mailbox> owner) noexcept
      : call_(&call), origin_(call.origin), owner_(std::move(owner)) {}
  LaterReply(const LaterReply&) = delete;
  LaterReply& operator=(const LaterReply&) = delete;
  ~LaterReply() {
    answer("-ERR kvferry: the process is ending\r\n",
           call::outcome_unknown(call::FailureKind::Rejected));
  }

  /// Sends the complete `reply`, which is an error if `failure` is set. Later calls do nothing.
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

// CLIENT UNBLOCK on its way from the client that says it to the one that waits, which another
// worker may serve, and back.
//
//   asker --post--> the waiting client's worker --its pin--> server
//     ^---------------------- UnblockAnswer ------------------'
//
// Threads: an answer is made on the asker's worker, and dropped on any.
#pragma once

#include <memory>
#include <utility>

#include "call/call.h"
#include "call/redis_pin.h"
#include "front/redis/later_reply.h"

namespace kvferry::front {

/// Tells the asker, when the last one lets go of it, whether a request was ended. So a client that
/// is gone meanwhile is one that did not wait.
class UnblockAnswer {
 public:
  explicit UnblockAnswer(std::shared_ptr<LaterReply> reply) : reply_(std::move(reply)) {}
  UnblockAnswer(const UnblockAnswer&) = delete;
  UnblockAnswer& operator=(const UnblockAnswer&) = delete;
  ~UnblockAnswer() { reply_->answer(is_done_ ? ":1\r\n" : ":0\r\n"); }

  void set_done() { is_done_ = true; }
  const call::Origin& origin() const { return reply_->origin(); }

 private:
  std::shared_ptr<LaterReply> reply_;
  bool is_done_ = false;
};

/// Asks `pin` to end the request that waits there, and hands the result to `answer`.
void ask_pin(call::CallPool& calls, call::RedisPin& pin, call::Unblocking how,
             std::shared_ptr<UnblockAnswer> answer);

}  // namespace kvferry::front

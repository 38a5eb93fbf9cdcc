// ScriptMessages: publishes what a script has published, once its entry is committed.
// model/batch.h says how the reply of a script carries those messages.
//
// Threads: one worker.
#pragma once

#include <string_view>

#include "core/call/call.h"
#include "ring/service/request_order.h"

namespace kvferry::convergence {

class ScriptMessages final : private call::ReplySink {
 public:
  /// Both must outlive this object, which must outlive its calls.
  ScriptMessages(call::CallPool& calls, OrderedTarget& ring) : calls_(calls), ring_(ring) {}

  call::CallPool& calls() const noexcept { return calls_; }
  /// Returns the call that the engine must answer in place of `call`, which runs a script.
  call::Call& intercept(call::Call& call);
  /// Publishes the messages at the start of `reply`, and returns the rest.
  std::string_view publish(const call::Origin& origin, std::string_view reply);

 private:
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;

  call::CallPool& calls_;
  OrderedTarget& ring_;
};

}  // namespace kvferry::convergence

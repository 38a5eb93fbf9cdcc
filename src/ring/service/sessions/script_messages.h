// ScriptMessages: publishes what a script has published, once its entry is committed.
// model/batch.h says how the reply of a script carries those messages.
//
// Threads: one worker.
#pragma once

#include <string_view>

#include "core/call/call.h"
#include "core/call/target.h"

namespace kvferry::convergence {

class ScriptMessages final : private call::ReplySink {
 public:
  /// `calls` must outlive this object, which must outlive its calls.
  explicit ScriptMessages(call::CallPool& calls) : calls_(calls) {}

  /// Call it before the first request. `ring` must live until the next one is set.
  void set_ring(call::Target& ring) noexcept { ring_ = &ring; }

  call::CallPool& calls() const noexcept { return calls_; }
  /// Returns the call that the engine must answer in place of `call`, which runs a script.
  call::Call& intercept(call::Call& call);
  /// Publishes the messages at the start of `reply`, and returns the rest.
  std::string_view publish(const call::Origin& origin, std::string_view reply);

 private:
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;

  call::CallPool& calls_;
  call::Target* ring_ = nullptr;
};

}  // namespace kvferry::convergence

// Relay: the base of objects that answer a parent call with the reply to one child call at a time.
// A call's source delivers the reply in parts, and its sink receives them.
//
//   parent's sink <--on_reply-- Relay <--on_reply-- the child's source
//   parent's sink --resume, discard--> Relay --resume, discard--> the child's source
//
// Threads: one worker.
// Lifetime: The relay must live until both calls have received their last reply part.
#pragma once

#include "core/call/call.h"

namespace kvferry::call {

/// Passes the parent's flow control on to the child. A subclass implements on_reply(), sets the
/// parent's `source` to itself, and keeps `child_` pointing to the call in flight.
class Relay : public ReplySink, public ReplySource {
 public:
  void resume(Call& /*parent*/) override { child_->source->resume(*child_); }
  void discard(Call& /*parent*/) override { child_->source->discard(*child_); }

 protected:
  ~Relay() = default;

  Call* child_ = nullptr;
};

}  // namespace kvferry::call

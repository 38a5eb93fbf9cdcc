// Callbacks for replies, for code that needs no ReplySink of its own.
//
// Both functions allocate, so the steady request path does not use them.
//
// Lifetime: The callbacks live until the call has its last reply part. State that several calls
//           share belongs in a shared_ptr that each callback holds.
// Threads:  One worker.
#pragma once

#include <string>

#include "core/base/callback.h"
#include "core/call/call.h"

namespace kvferry::call {

struct WholeReply {
  std::string bytes{};  // Of a broken reply, only its last part, which may be empty.
  memcache::ReplyCode code = memcache::ReplyCode::None;
  Failure failure{};
  bool is_broken = false;
};

/// Returns a child call of `origin`, which the caller must send or answer. Its reply is buffered
/// and charged to `memory_limit`. The call is released before `done` receives the reply.
Call& collect_reply(CallPool& calls, const Origin& origin, base::Callback<void(WholeReply&&)> done);

/// Watches the reply to `call` on its way to the present sink. `before` sees each part ahead of
/// that sink, and `after` runs once the sink has the last part. Either may be empty.
void watch_reply(Call& call, base::Callback<void(const ReplyPart&)> before,
                 base::Callback<void()> after = {});

}  // namespace kvferry::call

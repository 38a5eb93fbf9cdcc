// Tracer: the hook through which targets report the calls of a traced request.
//
// A call is traced if Origin::trace is not 0. Child calls inherit that field, so only the places
// where a call leaves the worker test it, and an untraced call costs them one branch.
//
// Threads: each worker has its own tracer, which the functions below find through the thread.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/call/call.h"

namespace kvferry::call {

/// Where a traced call goes.
enum class Callee : std::uint8_t { Backend, Peer, ConvergenceEngine };

class Tracer {
 public:
  /// Opens a span that ends when the reply to `call` begins. This replaces `call.sink` until then.
  /// `name` identifies the backend or the peer. Returns the span's W3C traceparent if a peer should
  /// receive it, and otherwise an empty string. The text is valid until the next call.
  virtual std::string_view trace_call(Call& call, Callee callee, std::string_view name) = 0;
  /// Makes `call`, a request from a peer, a child of the span that `traceparent` names. It does
  /// nothing if the text is malformed or tracing is off. `call.sink` must be set.
  virtual void continue_trace(Call& call, std::string_view traceparent, bool is_redis) = 0;

 protected:
  ~Tracer() = default;
};

/// Installs the tracer of the calling thread. Null removes it.
/// The caller keeps the ownership, and must remove the tracer before destroying it.
void set_thread_tracer(Tracer* tracer) noexcept;

// These pass their arguments to the thread's tracer, and do nothing without one.
std::string_view trace_call(Call& call, Callee callee, std::string_view name);
void continue_trace(Call& call, std::string_view traceparent, bool is_redis);

}  // namespace kvferry::call

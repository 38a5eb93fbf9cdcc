#include "core/call/tracer.h"

namespace kvferry::call {
namespace {

// NOLINTNEXTLINE(cppcoreguidelines-avoid-non-const-global-variables): each thread has its own
thread_local Tracer* thread_tracer = nullptr;

}  // namespace

void set_thread_tracer(Tracer* tracer) noexcept {
  thread_tracer = tracer;
}

std::string_view trace_call(Call& call, Callee callee, std::string_view name) {
  return thread_tracer == nullptr ? std::string_view()
                                  : thread_tracer->trace_call(call, callee, name);
}

void continue_trace(Call& call, std::string_view traceparent, bool is_redis) {
  if (thread_tracer != nullptr) {
    thread_tracer->continue_trace(call, traceparent, is_redis);
  }
}

}  // namespace kvferry::call

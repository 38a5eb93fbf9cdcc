#include "proxy/route/final_error.h"

#include <array>

#include "core/call/server_errors.h"

namespace kvferry::route {

/// With these errors, a later child says only that it lacks the key.
constexpr auto kMissErrors = std::to_array<std::string_view>({"ERR no such key", "NOGROUP "});

bool is_final_error(const request::RouteReply& reply) {
  if (reply.failure()) {
    return reply.failure().kind == call::FailureKind::Overload ||
           reply.failure() == call::not_sent(call::FailureKind::Rejected);
  }
  if (reply.type() != request::AnswerType::Error) {
    return false;
  }
  if (is_route_refusal(reply.bytes())) {
    return true;
  }
  // A failure inside a downstream kvferry has the code ServerError, and so is not final.
  return (!reply.is_redis() || reply.code() == request::AnswerCode::Error) &&
         !call::is_server_state_error(reply.bytes());
}

bool may_repeat_write(const request::RouteReply& reply) {
  if (const call::Failure failure = reply.failure()) {
    return !failure.may_have_run && failure.kind != call::FailureKind::Overload &&
           failure.kind != call::FailureKind::Rejected;
  }
  return call::is_server_closed_error(reply.bytes());
}

bool may_lack_key(const request::RouteReply& reply) {
  const std::string_view bytes = reply.bytes();
  return !reply.is_hit() ||
         (bytes.starts_with('*') && (bytes.contains("\n$-1\r") || bytes.contains("\n_\r")));
}

std::optional<std::uint32_t> find_final_error(Context& context, FinalErrors policy) {
  for (std::uint32_t i = 0; policy == FinalErrors::Return && i < context.handle_count(); ++i) {
    if (context.class_of(i) == request::ResultClass::Any && is_final_error(context.reply(i)) &&
        (i == 0 || !call::has_error_code(context.reply(i).bytes(), kMissErrors))) {
      return i;
    }
  }
  return std::nullopt;
}

void answer_with_hit_or_final_error(RouteRun& run, FinalErrors policy) {
  bool has_hit = false;
  for (std::uint32_t i = 0; i < run.child_count(); ++i) {
    has_hit = has_hit || run.is_hit(i);
  }
  if (const auto child = has_hit ? std::nullopt : find_final_error(run.context(), policy)) {
    run.answer_with(*child);
  } else {
    run.answer_with_best();
  }
}

}  // namespace kvferry::route

#include "proxy/route/final_error.h"

#include <algorithm>
#include <array>
#include <string_view>

namespace kvferry::route {
namespace {

/// Redis errors that report the state of the server. Scripts and modules invent their own error
/// codes, so every other error counts as the request's.
constexpr auto kRedisServerErrors = std::to_array<std::string_view>(
    {"ASK ", "BUSY ", "CLUSTERDOWN ", "DENIED ", "LOADING ", "MASTERDOWN ", "MISCONF ", "MOVED ",
     "NOAUTH ", "NOREPLICAS ", "OOM ", "READONLY ", "REDIRECT ", "TRYAGAIN ", "WRONGPASS ",
     "ERR max number of clients",
     // twemproxy and Dynomite report the failures of their own backends in these words.
     "ERR Connection ", "ERR Dynomite: ", "ERR Peer: ", "ERR Storage: "});

bool is_redis_request_error(std::string_view reply) {
  constexpr std::string_view kAborted = "EXECABORT Transaction discarded because of: ";
  // A simple error has its text after the type byte, and a blob error on its second line.
  reply.remove_prefix(reply.starts_with('!') ? reply.find('\n') + 1 : 1);
  if (reply.starts_with(kAborted)) {
    reply.remove_prefix(kAborted.size());
  }
  return std::ranges::none_of(kRedisServerErrors,
                              [reply](std::string_view code) { return reply.starts_with(code); });
}

bool is_memcache_request_error(const request::RouteReply& reply) {
  const std::string_view line = reply.bytes();
  switch (reply.code()) {
    case request::AnswerCode::ClientError:
      return !line.starts_with("CLIENT_ERROR unauthenticated");
    case request::AnswerCode::Error:
      return !line.starts_with("ERROR Too many open connections");
    default:
      return line.starts_with("SERVER_ERROR object too large");
  }
}

}  // namespace

bool is_final_error(const request::RouteReply& reply) {
  if (reply.failure()) {
    return reply.failure().kind == call::FailureKind::Overload;
  }
  if (reply.type() != request::AnswerType::Error) {
    return false;
  }
  if (!reply.is_redis()) {
    return is_memcache_request_error(reply);
  }
  // The failure of a kvferry further down has the code ServerError.
  return reply.code() == request::AnswerCode::Error && is_redis_request_error(reply.bytes());
}

std::optional<std::uint32_t> find_final_error(Context& context, FinalErrors policy) {
  for (std::uint32_t i = 0; policy == FinalErrors::Return && i < context.handle_count(); ++i) {
    if (context.class_of(i) == request::ResultClass::Any && is_final_error(context.reply(i))) {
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

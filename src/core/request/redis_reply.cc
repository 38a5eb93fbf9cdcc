// The Redis half of RouteReply: it classifies a reply as an error, a miss or a value.
#include <algorithm>
#include <string_view>

#include "core/base/check.h"
#include "core/call/remote_failure.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/integer.h"
#include "core/request/route_reply.h"

namespace kvferry::request {

using memcache::ReplyCode;

namespace {

constexpr std::string_view kCutReply =
    "-UNAVAIL kvferry: connection lost after the command was sent; it may have run\r\n";
constexpr std::string_view kTooLargeReply =
    "-OVERLOAD kvferry: the reply exceeds the 64 MiB limit of routes, or its share of "
    "memory_limit\r\n";
constexpr std::string_view kFormatBytes = "txt:";

/// Returns the first line of `reply` without its type byte and line end.
std::string_view head_of(std::string_view reply) {
  const std::size_t end = reply.find('\r');
  return end == std::string_view::npos || end == 0 ? std::string_view{} : reply.substr(1, end - 1);
}

bool is_null(std::string_view reply) {
  return reply.starts_with('_') || reply.starts_with("$-1\r") || reply.starts_with("*-1\r");
}

bool is_aggregate(char type) {
  return type == '*' || type == '~' || type == '%';
}

/// Whether the array contains only nulls, like the reply to an MGET that finds nothing.
bool has_only_nulls(std::string_view reply) {
  reply.remove_prefix(std::min(reply.find('\n'), reply.size() - 1) + 1);
  for (const std::string_view null : {std::string_view("$-1\r\n"), std::string_view("_\r\n")}) {
    while (reply.starts_with(null)) {
      reply.remove_prefix(null.size());
    }
  }
  return reply.empty();
}

/// Whether `reply` is a miss: a null, an MGET that finds nothing, or an empty aggregate from KEYS
/// or from a read of one key.
bool is_miss(std::string_view reply, const redis::Command& command) {
  if (is_null(reply)) {
    return true;
  }
  if (!is_aggregate(reply.front())) {
    return false;
  }
  if (head_of(reply) != "0") {
    return command.merge == redis::Merge::KeyedArray && has_only_nulls(reply);
  }
  return (command.flags & redis::kReadonly) != 0 &&
         (command.sole_key != 0 || command.id == redis::Id::Keys);
}

}  // namespace

void RouteReply::refuse(std::string_view line, call::Failure failure) {
  reset();
  failure_ = failure;
  own_bytes_.assign(line);
  bytes_ = own_bytes_;
  is_own_ = true;
  is_complete_ = true;
  is_redis_ = true;
  wire_code_ = ReplyCode::ServerError;
  type_ = AnswerType::Error;
  code_ = AnswerCode::ServerError;
}

void RouteReply::take(const call::ReplyPart& part, const redis::Command& command,
                      base::MemoryBudget* budget) {
  if (part.is_first) {
    reset();
    is_redis_ = true;
  }
  KVF_DCHECK(!is_complete_);
  if (part.is_broken) {
    refuse(part.bytes.empty() ? kCutReply : part.bytes, part.failure);
    return;
  }
  origin_ = part.origin;
  failure_ = part.failure;
  wire_code_ = part.code;
  add_part(part, budget);
  if (!part.is_last) {
    return;
  }
  if (is_closed_) {
    refuse(kTooLargeReply, call::outcome_unknown(call::FailureKind::Overload));
    return;
  }
  is_complete_ = true;
  classify_redis(command);
}

void RouteReply::classify_redis(const redis::Command& command) {
  if (origin_ == call::ReplyOrigin::Script || bytes_.empty()) {
    return;
  }
  const char type = bytes_.front();
  is_ok_ = type != '-' && type != '!';
  if (!is_ok_) {
    type_ = AnswerType::Error;
    code_ =
        failure_ || call::remote_failure_of(bytes_) ? AnswerCode::ServerError : AnswerCode::Error;
    return;
  }
  if (is_miss(bytes_, command)) {
    type_ = AnswerType::End;
    code_ = AnswerCode::End;
    return;
  }
  code_ = AnswerCode::Ok;
  type_ = type == ':' ? AnswerType::Number : type == '+' ? AnswerType::Generic : AnswerType::Get;
  find_redis_value();
}

/// Locates the payload of a bulk or verbatim string.
void RouteReply::find_redis_value() {
  const char type = bytes_.front();
  const std::string_view head = head_of(bytes_);
  std::int64_t size = 0;
  if ((type != '$' && type != '=') || !resp::read_integer(head, size) || size < 0) {
    return;
  }
  const std::size_t skipped = type == '=' ? kFormatBytes.size() : 0;
  const std::size_t begin = 1 + head.size() + 2 + skipped;
  const auto end = static_cast<std::size_t>(size) + begin - skipped;
  if (begin > end || end + 2 > bytes_.size()) {
    return;
  }
  has_value_ = true;
  value_at_ = begin;
  value_bytes_ = end - begin;
}

}  // namespace kvferry::request

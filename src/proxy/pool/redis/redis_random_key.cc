#include "proxy/pool/redis/redis_random_key.h"

#include <utility>

#include "proxy/backend/backoff.h"
#include "proxy/backend/failure_text.h"
#include "proxy/fanout/merge_failure.h"

namespace kvferry::pool {

using call::Call;
using call::Flow;
using call::ReplyPart;
using memcache::ReplyCode;

namespace {

constexpr std::string_view kRandomKeyRequest = "*1\r\n$9\r\nRANDOMKEY\r\n";

}  // namespace

void RedisRandomKey::start(const PoolContext& context, Kept& kept, Call& parent,
                           const redis::Request& request) {
  const auto first = static_cast<std::uint32_t>(backend::next_random(kept.random_state()) >> 33U);
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): owns itself until the last part
  auto* const search = new RedisRandomKey(context, kept, parent, request, first);
  search->ask();
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): its call holds it
}

void RedisRandomKey::ask() {
  const auto count = static_cast<std::uint32_t>(kept_.primaries().size());
  if (count == 0) {  // A reload has removed all primaries.
    Call& parent = parent_;
    const backend::Failure down{.kind = call::FailureKind::Down};
    const std::string line = backend::failure_line(kept_.options(), {}, down);
    const call::Failure failure{.kind = down.kind, .may_have_run = may_have_run_};
    delete this;  // NOLINT(cppcoreguidelines-owning-memory): see start()
    call::fail(parent, line, failure);
    return;
  }
  Call& call = context_.calls.acquire_child(parent_, *this);
  child_ = &call;
  call.redis_command = parent_.redis_command;
  parent_.source = this;
  --left_;
  RedisBackend& backend = *kept_.primaries()[(first_ + left_) % count];
  backend.lane(version_, database_).forward(call, kRandomKeyRequest);
}

Flow RedisRandomKey::on_reply(Call& call, const ReplyPart& part) {
  const bool is_error = part.is_first && memcache::is_error(part.code);
  const bool is_none = part.is_first && (is_error || part.code == ReplyCode::NotFound);
  may_have_run_ = may_have_run_ || fanout::part_may_have_run(part.failure);
  if (is_none && part.is_last) {
    if (is_error && error_.empty()) {
      error_ = part.bytes;
      error_kind_ = part.failure.kind;
    }
    if (left_ != 0) {
      context_.calls.release(call);
      context_.loop.defer(ask_task_);
      return Flow::Continue;
    }
  }
  Call& parent = parent_;
  ReplyPart passed = part;
  const std::string error = is_none ? std::move(error_) : std::string();
  if (!error.empty()) {
    passed.bytes = error;
    passed.code = ReplyCode::ServerError;
    passed.failure = {.kind = error_kind_,
                      .may_have_run = error_kind_ != call::FailureKind::None && may_have_run_};
  }
  if (part.is_last) {
    context_.calls.release(call);
    delete this;  // NOLINT(cppcoreguidelines-owning-memory): see start()
  }
  return parent.sink->on_reply(parent, passed);
}

void RedisRandomKey::on_blocked(Call& /*call*/) {
  parent_.sink->on_blocked(parent_);
}

}  // namespace kvferry::pool

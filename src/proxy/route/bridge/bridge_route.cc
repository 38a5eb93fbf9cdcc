#include "proxy/route/bridge/bridge_route.h"

#include <optional>
#include <utility>

#include "core/call/target.h"
#include "core/protocol/memcache/reply.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/reply_writer.h"
#include "proxy/fanout/redis_parts.h"
#include "proxy/route/batches/batch_items.h"
#include "proxy/route/bridge/redis_on_cache.h"

namespace kvferry::route {

namespace {

constexpr std::string_view kNoTransactions = "ERR kvferry: memcached has no transactions";
constexpr std::string_view kUnwritable =
    "ERR kvferry: this command cannot be translated for memcached";
constexpr call::Failure kUntranslated = call::not_sent(call::FailureKind::Rejected);
/// An answer's buffer is freed when it has grown beyond this size.
constexpr std::size_t kAnswerBytesKept = std::size_t{4} * 1024;

}  // namespace

/// Splits a Redis command with several keys, unless the child takes them as one get.
void BridgeRoute::serve(call::Call& call, const request::RedisCommandOrBlock& ask) {
  const bool is_translated = !children().front().serves_redis() && !ask.is_block();
  if (!is_translated ||
      (children().front().takes_batches && is_cache_batch(ask.command(), ask.request->args)) ||
      !fanout::RedisParts::start_each_key(calls(), call, *ask.request, *this)) {
    WaitingRoute::serve(call, ask);
  }
}

std::string_view BridgeRoute::join(const redis::Request& request, call::BlockPlace& place) {
  return children().front().serves_redis() ? NativeRoute::join(request, place) : kNoTransactions;
}

call::Explanation BridgeRoute::explain(const redis::Request& request) {
  call::Explanation told = NativeRoute::explain(request);
  if (told.error.empty() && !children().front().serves_redis() && !fanout::is_divisible(request)) {
    request::RouteCommand command;
    command.borrow(request::RedisCommandOrBlock(request));
    told.error = write_cache_request(command, options_.now(), line_, value_).error;
  }
  return told;
}

void BridgeRoute::start(RouteRun& run) {
  const RouteChild& child = children().front();
  const bool is_understood =
      run.request().is_redis() ? child.serves_redis() : child.serves_memcache();
  if (is_understood) {
    run.enqueue(0);
    if (run.context().wait_for(0, std::nullopt)) {
      on_wait_over(run);
    }
    return;
  }
  Translation& translation = translations_.take_or_make();
  run.note = &translation;
  if (translate(run, translation)) {
    if (const request::RouteCommand* const command = translation.asked.redis();
        command != nullptr && command->command().id == redis::Id::Evalsha) {
      run.hold(Followers::None);  // The request is sent again if the server lacks the script.
    }
    ask(run, translation);
  } else {
    answer(run, translation);
  }
}

/// Returns false if nothing is to be sent. `translation.answer` then has the reply.
bool BridgeRoute::translate(RouteRun& run, Translation& translation) {
  const request::RouteCommand* const command = run.request().redis();
  return command != nullptr ? translate_to_cache(*command, translation)
                            : translate_to_redis(run.request(), translation);
}

bool BridgeRoute::translate_to_redis(const request::RouteRequest& request,
                                     Translation& translation) {
  MemcacheOp op;
  const std::string_view refusal = read_memcache_op(request, options_.keeps_flags, op);
  if (!refusal.empty()) {
    translation.answer.assign(refusal);
    translation.failure = kUntranslated;
    return false;
  }
  if (request.shown().key_count > 1) {
    command_.compose_batch(request.shown());
  } else {
    command_.compose(op, options_.keeps_flags, translation.has_whole_script);
  }
  translation.asked.begin_command().assign(command_.words(), {});
  return true;
}

bool BridgeRoute::translate_to_cache(const request::RouteCommand& command,
                                     Translation& translation) {
  if (is_cache_batch(command.command(), command.words())) {
    std::string& line = translation.batch_line.assign("get");
    for (const std::string_view key : command.words().subspan(1)) {
      line.append(" ").append(key);
    }
    translation.asked.borrow(read_batch(memcache::Command::Get, line.append("\r\n"), words_));
    return true;
  }
  if (append_answer_for_impossible_key(command, translation.answer)) {
    translation.failure = {};
    return false;
  }
  const CommandRefusal refusal = write_cache_request(command, options_.now(), line_, value_);
  const bool is_written = refusal.error.empty() && translation.asked.assign(line_, value_);
  if (value_.capacity() > kAnswerBytesKept) {
    std::string().swap(value_);
  }
  if (!is_written) {
    resp::ReplyWriter(command.ask().version(), translation.answer)
        .error(refusal.error.empty() ? kUnwritable : std::string_view(refusal.error));
    translation.failure = refusal.error.empty() ? kUntranslated : refusal.failure;
  }
  return is_written;
}

void BridgeRoute::ask(RouteRun& run, Translation& translation) {
  run.context().enqueue(0, translation.asked);
  if (run.context().wait_for(0, std::nullopt)) {
    on_wait_over(run);
  }
}

void BridgeRoute::on_wait_over(RouteRun& run) {
  if (run.note == nullptr) {
    run.answer_with(0);
    return;
  }
  auto& translation = static_cast<Translation&>(*run.note);
  const request::RouteReply& reply = run.context().reply(0);
  if (const request::RouteCommand* const command = run.request().redis()) {
    translation.failure = append_redis_answer(*command, reply, translation.answer);
    answer(run, translation);
    return;
  }
  if (lacks_script(reply) && !std::exchange(translation.has_whole_script, true)) {
    run.context().reopen(0);
    translate_to_redis(run.request(), translation);
    ask(run, translation);
    return;
  }
  MemcacheOp op;
  read_memcache_op(run.request(), options_.keeps_flags, op);
  append_cache_answer(run.request(), op, options_.keeps_flags, reply, translation.answer);
  translation.failure = reply.failure();
  answer(run, translation);
}

void BridgeRoute::answer(RouteRun& run, Translation& translation) {
  const std::string_view text = translation.answer;
  const memcache::ReplyCode code = run.request().is_redis()
                                       ? call::redis_reply_code(text[0], text[1])
                                       : memcache::find_reply_code(text);
  // Hold the route, because the answer may start other requests or release its last reference.
  RouteHost& keeper = host();
  keeper.hold();
  run.answer_text(text, code, translation.failure);
  translation.asked.reset();
  translation.answer.clear();
  for (std::string* const buffer : {&translation.answer, &translation.batch_line}) {
    if (buffer->capacity() > kAnswerBytesKept) {
      std::string().swap(*buffer);
    }
  }
  translation.has_whole_script = false;
  translations_.put_back(translation);
  keeper.let_go();
}

}  // namespace kvferry::route

#include "convergence/stores/embedded_channel.h"

#include <limits>
#include <utility>

#include "base/check.h"
#include "protocol/memcache/request_parser.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/redis_commands/request.h"

namespace kvferry::convergence {
namespace {

/// The commands are in memory already, so none is streamed or too large.
constexpr resp::ParserLimits kWholeCommandLimits{
    .args_max = std::numeric_limits<std::int32_t>::max(),
    .bulk_bytes_max = std::numeric_limits<std::uint32_t>::max(),
    .stream_bytes_min = std::numeric_limits<std::uint64_t>::max()};

}  // namespace

EmbeddedChannel::EmbeddedChannel(net::Loop& loop, call::CallPool& calls, call::Target& target)
    : loop_(loop),
      calls_(calls),
      target_(target),
      task_(net::Task::Callback::to<&EmbeddedChannel::deliver>(this)),
      redis_parser_(kWholeCommandLimits) {}

void EmbeddedChannel::send(std::string_view commands) {
  while (!commands.empty()) {
    const std::size_t answered = waiting_.ends.size();
    call::Call& call = calls_.acquire_child(call::Origin{.started = loop_.now()}, *this);
    const std::size_t size =
        commands.front() == '*' ? run_redis(commands, call) : run_memcached(commands, call);
    KVF_CHECK(waiting_.ends.size() == answered + (size == 0 ? 0 : 1));
    calls_.release(call);
    commands.remove_prefix(size == 0 ? commands.size() : size);
  }
}

std::size_t EmbeddedChannel::run_redis(std::string_view commands, call::Call& call) {
  const resp::RequestParser::Outcome parsed = redis_parser_.parse(commands);
  if (!parsed.is_done() || parsed.value().args.empty()) {
    redis_parser_ = resp::RequestParser(kWholeCommandLimits);
    return 0;
  }
  const resp::RequestRun& run = parsed.value();
  const redis::Command& command = *redis::resolve(run.args).command;
  target_.send(call, redis::Request{.command = command,
                                    .args = run.args,
                                    .arg_count = run.arg_count,
                                    .bytes = commands.substr(0, run.size_bytes)});
  return run.size_bytes;
}

std::size_t EmbeddedChannel::run_memcached(std::string_view commands, call::Call& call) {
  memcache::RequestParser parser({.stream_bytes_min = memcache::kValueBytesMax});
  const auto parsed = parser.parse(commands);
  if (!parsed.is_done()) {
    return 0;
  }
  const memcache::Request& request = parsed.value();
  call.command = request.command;
  call.reply_kind = memcache::reply_kind_of(request.command);
  target_.send(call, request);
  return request.size_bytes;
}

call::Flow EmbeddedChannel::on_reply(call::Call& /*call*/, const call::ReplyPart& part) {
  waiting_.bytes += part.bytes;
  if (part.is_last) {
    waiting_.ends.push_back(waiting_.bytes.size());
  }
  return call::Flow::Continue;
}

void EmbeddedChannel::expect(std::size_t count, base::Millis /*extra_time*/, OnReplies done) {
  // Only a malformed Redis command from a peer can lack its reply. Each gets an error.
  const std::size_t end = count + (waiting_.groups.empty() ? 0 : waiting_.groups.back().reply_end);
  while (waiting_.ends.size() < end) {
    waiting_.bytes += "-ERR kvferry: the command is malformed\r\n";
    waiting_.ends.push_back(waiting_.bytes.size());
  }
  waiting_.groups.push_back({.reply_end = waiting_.ends.size(), .done = std::move(done)});
  loop_.defer(task_);
}

void EmbeddedChannel::lose_groups() {
  Queue lost = std::exchange(waiting_, {});
  for (Queue* const queue : {&delivering_, &lost}) {
    for (Group& group : queue->groups) {
      if (group.done) {
        std::exchange(group.done, {})(Replies{.is_lost = true});
      }
    }
  }
}

void EmbeddedChannel::deliver() {
  std::swap(waiting_, delivering_);
  std::size_t index = 0;
  std::size_t begin = 0;
  for (Group& group : delivering_.groups) {
    replies_.clear();
    for (; index < group.reply_end; begin = delivering_.ends[index++]) {
      replies_.emplace_back(delivering_.bytes.data() + begin, delivering_.ends[index] - begin);
    }
    if (group.done) {
      std::exchange(group.done, {})(Replies{.all = replies_});
    }
  }
  recycle(delivering_.bytes);
  delivering_.ends.clear();
  delivering_.groups.clear();
}

}  // namespace kvferry::convergence

#include "proxy/front/redis/request_log.h"

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "core/call/answerer.h"
#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "proxy/front/redis/console.h"
#include "proxy/front/redis/shown_request.h"

namespace kvferry::front {

using redis::Command;

namespace {

std::string_view backend_label_of(const call::Call& call) {
  return call.answerer == nullptr ? std::string_view() : call.answerer->label;
}

}  // namespace

void RequestLog::monitor(const Command& command, Args args) const {
  if ((command.flags & redis::kAdmin) == 0 && worker_.console->is_sampled()) {
    worker_.watch->write_line(watch::Stream::RedisCommands,
                              monitor_line(std::chrono::system_clock::now(), database_,
                                           peer_text(peer_), ShownRequest(args)),
                              source_);
  }
}

void RequestLog::monitor_transaction(const redis::Block& block) const {
  redis::for_each_request(block, [this](const redis::Request& request) {
    monitor(request.command, request.args);
    return true;
  });
}

void RequestLog::monitor_streamed(const Command& command, const resp::RequestRun& run) const {
  const std::string rest = "... (" + std::to_string(run.streamed_bytes) + " more bytes)";
  std::vector<std::string_view> args(run.args.begin(), run.args.end());
  args.emplace_back(rest);
  monitor(command, args);
}

base::Millis RequestLog::time_at_server(const call::Call& call) const {
  const auto now = static_cast<std::uint32_t>(steady_ms(worker_.loop.now()));
  return base::Millis(call.sent_at_ms == 0 ? 0 : now - call.sent_at_ms);
}

void RequestLog::record_memcached(const call::Call& call, base::Nanos taken,
                                  std::uint64_t pool_id) const {
  SlowRequest request;
  request.time = std::chrono::system_clock::to_time_t(std::chrono::system_clock::now());
  request.taken = std::chrono::duration_cast<base::Micros>(taken);
  request.at_server = time_at_server(call);
  worker_.console->slow_log.add(std::move(request),
                                RawSlowRequest{.message_prefix = call.message_prefix,
                                               .peer = peer_,
                                               .memcached_command = call.command,
                                               .pool_id = pool_id},
                                {.pool = pool_, .backend = backend_label_of(call)});
}

void RequestLog::record_forwarded(const call::Call& call, base::Nanos taken) const {
  const Command& command = redis::command(call.redis_command);
  SlowRequest request;
  request.at_server = time_at_server(call);
  record(command, std::move(request), taken,
         RawSlowRequest{.message_prefix = call.message_prefix,
                        .peer = peer_,
                        .is_transaction = command.id == redis::Id::Exec},
         backend_label_of(call));
}

void RequestLog::record_local(const Command& command, Args args) const {
  SlowRequest request;
  request.words = slow_words(args, args.size());
  request.address = peer_text(peer_);
  record(command, std::move(request), base::Nanos(0), std::nullopt, {});
}

void RequestLog::record(const Command& command, SlowRequest request, base::Nanos taken,
                        const std::optional<RawSlowRequest>& raw, std::string_view backend) const {
  Console& console = *worker_.console;
  const std::int64_t time = std::chrono::system_clock::to_time_t(std::chrono::system_clock::now());
  if (console.latency_events.includes(taken)) {
    const bool is_fast = (command.flags & redis::kFast) != 0;
    console.latency_events.add(is_fast ? "fast-command" : "command", time,
                               std::chrono::duration_cast<base::Millis>(taken));
  }
  if (taken >= console.slow_log.threshold()) {
    request.time = time;
    request.taken = std::chrono::duration_cast<base::Micros>(taken);
    if (client_info_ != nullptr) {
      request.client_name = client_info_->name();
    }
    console.slow_log.add(std::move(request), raw, {.pool = pool_, .backend = backend});
  }
}

}  // namespace kvferry::front

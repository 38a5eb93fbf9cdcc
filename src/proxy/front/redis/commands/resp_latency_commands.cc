// The SLOWLOG and LATENCY subcommands, which read what RequestLog has recorded.
#include <algorithm>
#include <bit>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/words.h"
#include "proxy/front/redis/commands/resp_handlers.h"
#include "proxy/front/redis/console.h"
#include "proxy/front/redis/redis_host.h"

namespace kvferry::front {

using resp::ReplyWriter;

namespace {

/// SLOWLOG GET returns this many entries unless it is given a count.
constexpr std::int64_t kSlowShownDefault = 10;

std::int64_t now_seconds() {
  return std::chrono::system_clock::to_time_t(std::chrono::system_clock::now());
}

void write_slow(const SlowRequest& request, ReplyWriter& reply) {
  reply.array(6);
  reply.integer(static_cast<std::int64_t>(request.id));
  reply.integer(request.time);
  reply.integer(request.taken.count());
  reply.array(request.words.size());
  for (const std::string& word : request.words) {
    reply.bulk(word);
  }
  reply.bulk(request.address);
  reply.bulk(request.client_name);
}

/// Writes a cumulative histogram whose bounds are powers of two, in microseconds. It omits buckets
/// that add no calls.
void write_histogram(const base::HistogramSum& latency, ReplyWriter& reply) {
  std::vector<std::pair<std::uint64_t, std::uint64_t>> steps;
  std::uint64_t count = 0;
  for (std::size_t i = 0; i < base::Histogram::kBuckets; ++i) {
    count += latency.count(i);
    const std::uint64_t bound = base::Histogram::upper_bound_us(i);
    if (std::has_single_bit(bound) && count != (steps.empty() ? 0 : steps.back().second)) {
      steps.emplace_back(bound, count);
    }
  }
  reply.map(2);
  reply.bulk("calls");
  reply.integer(static_cast<std::int64_t>(latency.total()));
  reply.bulk("histogram_usec");
  reply.map(steps.size());
  for (const auto& [bound, calls] : steps) {
    reply.integer(static_cast<std::int64_t>(bound));
    reply.integer(static_cast<std::int64_t>(calls));
  }
}

/// Whether `name` is `asked`, or a subcommand of it.
bool is_asked(std::string_view name, std::string_view asked) {
  return resp::is_word(asked, name) || (name.size() > asked.size() && name[asked.size()] == '|' &&
                                        resp::is_word(asked, name.substr(0, asked.size())));
}

const LatencyEvent* find_event(const std::vector<LatencyEvent>& events, std::string_view name) {
  const auto found = std::ranges::find(events, name, &LatencyEvent::name);
  return found == events.end() ? nullptr : &*found;
}

void slow_log_get(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  std::int64_t count = kSlowShownDefault;
  if (args.size() > 3) {
    reply.error(std::string("ERR unknown subcommand or wrong number of arguments for '")
                    .append(args[1])
                    .append("'. Try SLOWLOG HELP."));
    return;
  }
  if (args.size() == 3 && (!resp::read_integer(args[2], count) || count < -1)) {
    reply.error("ERR count should be greater than or equal to -1");
    return;
  }
  const std::vector<SlowRequest> requests = context.worker.console->slow_log.latest(
      count == -1 ? kSlowLogLengthMax : static_cast<std::size_t>(count), context.reach());
  reply.array(requests.size());
  for (const SlowRequest& request : requests) {
    write_slow(request, reply);
  }
}

void slow_log_length(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  const SlowLog& log = context.worker.console->slow_log;
  const Reach reach = context.reach();
  reply.integer(static_cast<std::int64_t>(
      reach.is_total() ? log.length() : log.latest(kSlowLogLengthMax, reach).size()));
}

void slow_log_reset(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  context.worker.console->slow_log.clear();
  reply.simple("OK");
}

void latency_histogram(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  std::vector<RedisHost::CommandLatency> shown;
  if (context.worker.redis_host != nullptr) {
    shown = context.worker.redis_host->latencies();
  }
  const CommandArgs asked = args.subspan(2);
  std::erase_if(shown, [&](const RedisHost::CommandLatency& one) {
    return !asked.empty() && std::ranges::none_of(asked, [&](std::string_view name) {
      return is_asked(one.command, name);
    });
  });
  reply.map(shown.size());
  for (const RedisHost::CommandLatency& one : shown) {
    reply.bulk(one.command);
    write_histogram(one.latency, reply);
  }
}

void latency_latest(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  const std::vector<LatencyEvent> events = context.worker.console->latency_events.all();
  reply.array(events.size());
  for (const LatencyEvent& event : events) {
    reply.array(4);
    reply.bulk(event.name);
    reply.integer(event.samples.back().time);
    reply.integer(event.samples.back().taken.count());
    reply.integer(event.longest.count());
  }
}

void latency_history(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  const std::vector<LatencyEvent> events = context.worker.console->latency_events.all();
  const LatencyEvent* const event = find_event(events, args[2]);
  reply.array(event == nullptr ? 0 : event->samples.size());
  if (event == nullptr) {
    return;
  }
  for (const LatencySample& sample : event->samples) {
    reply.array(2);
    reply.integer(sample.time);
    reply.integer(sample.taken.count());
  }
}

void latency_show_graph(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  const std::vector<LatencyEvent> events = context.worker.console->latency_events.all();
  const LatencyEvent* const event = find_event(events, args[2]);
  if (event == nullptr) {
    reply.error(std::string("ERR No samples available for event '").append(args[2]).append("'"));
    return;
  }
  reply.verbatim("txt", latency_graph(*event, now_seconds()));
}

void latency_doctor(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  const LatencyEvents& events = context.worker.console->latency_events;
  reply.verbatim("txt", latency_report(events.all(), events.threshold()));
}

void latency_reset(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  reply.integer(
      static_cast<std::int64_t>(context.worker.console->latency_events.forget(args.subspan(2))));
}

constexpr CommandHandler kLatencyHandlers[] = {
    {redis::Id::LatencyDoctor, latency_doctor, HookAccess::Allowed},
    {redis::Id::LatencyGraph, latency_show_graph, HookAccess::Allowed},
    {redis::Id::LatencyHistogram, latency_histogram, HookAccess::Allowed},
    {redis::Id::LatencyHistory, latency_history, HookAccess::Allowed},
    {redis::Id::LatencyLatest, latency_latest, HookAccess::Allowed},
    {redis::Id::LatencyReset, latency_reset, HookAccess::Allowed},
    {redis::Id::SlowlogGet, slow_log_get, HookAccess::Allowed},
    {redis::Id::SlowlogLen, slow_log_length, HookAccess::Allowed},
    {redis::Id::SlowlogReset, slow_log_reset, HookAccess::Allowed},
};

}  // namespace

std::span<const CommandHandler> latency_handlers() {
  return kLatencyHandlers;
}

}  // namespace kvferry::front

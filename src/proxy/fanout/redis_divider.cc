#include "proxy/fanout/redis_divider.h"

#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "core/base/check.h"
#include "core/request/redis_answers.h"
#include "core/request/route_command.h"
#include "proxy/fanout/redis_parts.h"

namespace kvferry::fanout {

using call::Call;
using call::Target;
using redis::Routing;

namespace {

constexpr std::string_view kSeveralPoolsError =
    "ERR kvferry: cannot scan across pools; use a listener that has only one pool";

/// The channel of PUBLISH is routed like a key.
bool has_channel(const redis::Request& request) {
  return &request.command == &request::publish_command() && request.args.size() > 1;
}

void start_parts(call::CallPool& calls, Call& call, const redis::Request& request,
                 std::span<Target* const> targets, std::span<const std::uint32_t> way_of_key) {
  RedisParts::start(calls, call, request, {.way_count = targets.size(), .way_of_key = way_of_key},
                    [targets](std::uint32_t way, Call& child, const redis::Request& part) {
                      targets[way]->send(child, part);
                    });
}

}  // namespace

void RedisDivider::send_to(Target* target, Call& call, const request::RedisCommandOrBlock& ask) {
  if (target == nullptr) {
    request::refuse_redis(call, request::kNoRedisRouteError);
  } else {
    ask.send(call, *target);
  }
}

void RedisDivider::send(Call& call, const request::RedisCommandOrBlock& ask) {
  if (ask.is_block()) [[unlikely]] {
    send_block(call, ask);
    return;
  }
  const redis::Request& request = *ask.request;
  const std::size_t at = request.command.sole_key;
  if (at != 0 && at < request.args.size()) [[likely]] {
    send_to(ways_.find_way(request.command, request.args[at]), call, ask);
  } else if (request.command.routing == Routing::Broadcast) {
    send_to_all(call, request);
  } else {
    send_by_keys(call, request);
  }
}

void RedisDivider::send_by_keys(Call& call, const redis::Request& request) {
  const redis::KeyOutcome outcome =
      redis::find_keys(request.command, request.args, request.arg_count, keys_);
  if (outcome != redis::KeyOutcome::Found || keys_.is_empty()) {
    // The request has no keys, or is malformed, which any server can report.
    const std::string_view key = has_channel(request) ? request.args[1] : std::string_view();
    send_to(ways_.find_way(request.command, key), call, request::RedisCommandOrBlock(request));
    return;
  }
  const auto way_of = [&](const redis::KeyPlace& place) {
    return ways_.find_way(request.command, request.args[place.index]);
  };
  Target* const first = way_of(keys_.all().front());
  const bool is_one = std::ranges::all_of(
      keys_.all().subspan(1), [&](const redis::KeyPlace& place) { return way_of(place) == first; });
  if (is_one) {
    send_to(first, call, request::RedisCommandOrBlock(request));
  } else if (is_divisible(request)) {
    send_apart(call, request);
  } else {
    request::answer_redis_error(call, request::kApartError);
  }
}

void RedisDivider::send_apart(Call& call, const redis::Request& request) {
  // A target may send another request through this divider, so targets_ is taken out meanwhile.
  std::vector<Target*> targets = std::exchange(targets_, {});
  targets.clear();
  way_of_key_.clear();
  for (std::uint32_t i = 0; i < keys_.size(); ++i) {
    Target* const target = ways_.find_way(request.command, request.args[keys_.all()[i].index]);
    if (target == nullptr) {
      request::refuse_redis(call, request::kNoRedisRouteError);
      return;
    }
    const auto found = std::ranges::find(targets, target);
    way_of_key_.push_back(static_cast<std::uint32_t>(found - targets.begin()));
    if (found == targets.end()) {
      targets.push_back(target);
    }
  }
  start_parts(calls_, call, request, targets, way_of_key_);
  targets_ = std::move(targets);
}

void RedisDivider::send_to_all(Call& call, const redis::Request& request) {
  std::vector<Target*> targets;
  ways_.list_ways(request.command, targets);
  if (targets.size() < 2) {
    send_to(targets.empty() ? nullptr : targets.front(), call,
            request::RedisCommandOrBlock(request));
    return;
  }
  if (request.command.merge == redis::Merge::Cursor) {
    request::refuse_redis(call, kSeveralPoolsError);
    return;
  }
  // No target may run a command that another one refuses.
  for (Target* const target : targets) {
    if (const std::string error = target->explain(request).error; !error.empty()) {
      request::answer_redis_error(call, error);
      return;
    }
  }
  start_parts(calls_, call, request, targets, {});
}

std::string_view RedisDivider::find_one_way(const redis::Request& request, Target*& way) {
  redis::find_keys(request.command, request.args, request.arg_count, keys_);
  if (has_channel(request)) {
    keys_.add(1, 0);
  }
  for (const redis::KeyPlace& key : keys_.all()) {
    Target* const target = ways_.find_way(request::exec_command(), request.args[key.index]);
    if (target == nullptr) {
      return request::kNoRedisRouteError;
    }
    if (way != nullptr && way != target) {
      return request::kApartError;
    }
    way = target;
  }
  return {};
}

std::string_view RedisDivider::join(const redis::Request& request, call::BlockPlace& place) {
  Target* way = nullptr;
  if (request.command.in_multi == redis::InMulti::Refused) {
    // A command about a whole server can join only if all transactions go to one target.
    std::vector<Target*> targets;
    ways_.list_ways(request::exec_command(), targets);
    way = targets.size() == 1 ? targets.front() : nullptr;
  }
  if (const std::string_view error = find_one_way(request, way); !error.empty() || way == nullptr) {
    return error;
  }
  if (place.way != nullptr && place.way != way) {
    return request::kApartError;
  }
  const std::string_view error = has_channel(request) ? "" : way->join(request, place);
  place.way = way;
  return error;
}

void RedisDivider::send_block(Call& call, const request::RedisCommandOrBlock& ask) {
  request::RouteCommand block;
  block.borrow(ask);
  request::RouteCommand command;
  Target* way = nullptr;
  // Check the commands again, because routes may have changed since they were queued.
  for (std::size_t i = 0; i < block.queued().size(); ++i) {
    block.show_queued(i, command);
    const redis::Request* const queued = command.ask().request;
    KVF_CHECK(queued != nullptr);
    const std::string_view error = find_one_way(*queued, way);
    if (!error.empty()) {
      request::answer_redis_error(
          call, std::string("EXECABORT Transaction discarded because of: ").append(error));
      return;
    }
  }
  send_to(way != nullptr ? way : ways_.find_way(request::exec_command(), {}), call, ask);
}

}  // namespace kvferry::fanout

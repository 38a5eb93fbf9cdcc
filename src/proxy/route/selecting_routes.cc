#include "proxy/route/selecting_routes.h"

#include <algorithm>
#include <optional>

#include "core/protocol/redis_commands/command_table.h"
#include "core/request/key_effect.h"
#include "proxy/placement/mcrouter_hash.h"
#include "proxy/route/command_choice.h"

namespace kvferry::route {

void SelectingRoute::send(call::Call& call, const memcache::Request& request) {
  const RouteChild* child = select(request.command, request.key);
  if (child == nullptr) {
    refuse(call, request, kNoRouteLine);
    return;
  }
  pass(call, request, *child);
}

void SelectingRoute::serve(call::Call& call, const request::RedisCommandOrBlock& ask) {
  request::RouteCommand view;
  view.borrow(ask);
  const RouteChild* child = pick(ask.command(), view.key(), {});
  if (child == nullptr) {
    request::refuse_redis(call, request::kNoRedisRouteError);
    return;
  }
  pass(call, ask, *child);
}

std::string_view SelectingRoute::join(const redis::Request& request, call::BlockPlace& place) {
  request::RouteCommand view;
  view.borrow(request::RedisCommandOrBlock(request));
  const RouteChild* child = pick(request::exec_command(), view.key(), {});
  if (child == nullptr || !child->serves_redis()) {
    return request::kNoRedisRouteError;
  }
  return child->target->join(request, place);
}

call::Target* SelectingRoute::next_target(const redis::Command& command, std::string_view key) {
  const RouteChild* child = pick(command, key, {});
  return child != nullptr && child->serves_redis() ? child->target : nullptr;
}

PrefixRoute::PrefixRoute(const RouteSetup& setup, const std::vector<std::string>& prefixes,
                         bool skips_routing_prefix)
    : SelectingRoute(setup), skips_routing_prefix_(skips_routing_prefix) {
  for (std::size_t i = 0; i < prefixes.size(); ++i) {
    by_prefix_.emplace(prefixes[i], &children()[i]);
    sizes_.push_back(prefixes[i].size());
  }
  std::sort(sizes_.begin(), sizes_.end(), std::greater<>());
  sizes_.erase(std::unique(sizes_.begin(), sizes_.end()), sizes_.end());
  if (children().size() > prefixes.size()) {
    fallback_ = &children().back();
  }
}

const RouteChild* PrefixRoute::find(std::string_view key) const {
  if (skips_routing_prefix_) {
    key.remove_prefix(placement::routing_prefix_of(key).size());
  }
  for (const std::size_t size : sizes_) {
    if (key.size() < size) {
      continue;
    }
    if (const auto found = by_prefix_.find(key.substr(0, size)); found != by_prefix_.end()) {
      return found->second;
    }
  }
  return fallback_;
}

CommandRoute::CommandRoute(const RouteSetup& setup, const std::vector<memcache::Command>& commands)
    : SelectingRoute(setup) {
  if (children().size() > commands.size()) {
    by_command_.fill(&children().back());
  }
  for (std::size_t i = 0; i < commands.size(); ++i) {
    by_command_[static_cast<std::size_t>(commands[i])] = &children()[i];
  }
}

RedisCommandRoute::RedisCommandRoute(const RouteSetup& setup, const std::vector<std::string>& words)
    : SelectingRoute(setup) {
  for (const std::string& word : words) {
    choice_.add(word);
  }
  others_ = children().size() > words.size() ? &children().back() : nullptr;
  for (const redis::Command& command : redis::all_commands()) {
    by_command_.push_back(find(command));
  }
}

const RouteChild* RedisCommandRoute::find(const redis::Command& command) const {
  const std::optional<std::size_t> place = choice_.find(command);
  return place ? &children()[*place] : others_;
}

const RouteChild* RedisCommandRoute::pick(const redis::Command& command, std::string_view /*key*/,
                                          const RouteChild& /*self*/) const {
  // Commands that the configuration or a backend has defined have no entry in by_command_.
  return command.id < by_command_.size() ? by_command_[command.id] : find(command);
}

const RouteChild* ReadWriteRoute::select(memcache::Command command,
                                         std::string_view /*key*/) const {
  using memcache::Command;
  if (command == Command::Mg || (command == Command::Gets && !setup().is_imitation)) {
    return nullptr;  // send() decides.
  }
  const bool is_read =
      command == Command::Get || command == Command::Gets || command == Command::Me;
  return &children()[is_read ? 0 : 1];
}

void ReadWriteRoute::send(call::Call& call, const memcache::Request& request) {
  request::RouteRequest view;
  view.borrow(request);
  // Only the child that gets the write can give a CAS value that is valid for it.
  const bool is_for_writer =
      request::may_change(view) || (!setup().is_imitation && traits_of(view) != 0);
  pass(call, request, children()[is_for_writer ? 1 : 0]);
}

}  // namespace kvferry::route

#include "proxy/route/routing_target.h"

#include <algorithm>

#include "core/protocol/redis_commands/key_places.h"
#include "core/request/redis_answers.h"
#include "proxy/route/rename/channel_names.h"

namespace kvferry::route {

call::Explanation RoutingTarget::explain(const redis::Request& request) {
  redis::KeyPlaces keys;
  redis::find_keys(request.command, request.args, request.arg_count, keys);
  const std::string_view key =
      keys.is_empty() ? std::string_view() : request.args[keys.all().front().index];
  if (call::Target* const target = next_target(request.command, key)) {
    call::Explanation told = target->explain(request);
    const bool is_apart = std::ranges::any_of(keys.all(), [&](const redis::KeyPlace& place) {
      return next_target(request.command, request.args[place.index]) != target;
    });
    if (is_apart && request.command.routing != redis::Routing::SplitKeys) {
      told.error = request::kApartError;
    }
    return told;
  }
  return {.keys = {}, .server = "none", .reason = "a route answers it", .error = {}};
}

call::RedisPinPtr RoutingTarget::pin(call::Call& call, const redis::Request& request,
                                     call::PinUse use) {
  const redis::Command& command =
      use == call::PinUse::Transaction ? request::exec_command() : request.command;
  redis::KeyPlaces keys;
  redis::find_keys(request.command, request.args, request.arg_count, keys);
  call::Target* target = keys.is_empty() ? next_target(command, {}) : nullptr;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    call::Target* const next = next_target(command, request.args[keys.all()[i].index]);
    if (i != 0 && next != target) {
      request::answer_redis_error(call, request::kApartError);
      return nullptr;
    }
    target = next;
  }
  return target == nullptr ? call::Target::pin(call, request, use)
                           : target->pin(call, request, use);
}

call::SubscriptionHub* RoutingTarget::hub(std::string_view channel) {
  // The notifications about a key come from the servers of that key.
  const NamePlace place = name_place_of(channel);
  const std::string_view key =
      channel.substr(place.part == NamePlace::Part::Channel ? place.at : 0);
  call::Target* const target = next_target(request::publish_command(), key);
  return target == nullptr ? nullptr : target->hub(channel);
}

}  // namespace kvferry::route

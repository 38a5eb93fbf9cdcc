#include "route/redis_ask.h"

#include "protocol/redis_commands/command_table.h"
#include "protocol/redis_commands/key_places.h"
#include "route/redis_answers.h"

namespace kvferry::route {

const redis::Command& publish_command() noexcept {
  static const redis::Command* const kPublish = redis::find_command("publish");
  return *kPublish;
}

call::Explanation RedisDoor::explain(const redis::Request& request) {
  redis::KeyPlaces keys;
  redis::find_keys(request.command, request.args, request.arg_count, keys);
  const std::string_view key =
      keys.is_empty() ? std::string_view() : request.args[keys.all().front().index];
  call::Target* const target = next_ ? next_(request.command, key) : nullptr;
  if (target != nullptr) {
    return target->explain(request);
  }
  return {.keys = {}, .server = "none", .reason = "a route answers it", .error = {}};
}

call::RedisPinPtr RedisDoor::pin(call::Call& call, const redis::Request& request,
                                 call::PinUse use) {
  const redis::Command& command =
      use == call::PinUse::Transaction ? exec_command() : request.command;
  redis::KeyPlaces keys;
  redis::find_keys(request.command, request.args, request.arg_count, keys);
  call::Target* target = next_ && keys.is_empty() ? next_(command, {}) : nullptr;
  for (std::size_t i = 0; next_ && i < keys.size(); ++i) {
    call::Target* const way = next_(command, request.args[keys.all()[i].index]);
    if (i != 0 && way != target) {
      answer_redis_error(call, kApartError);
      return nullptr;
    }
    target = way;
  }
  return target == nullptr ? call::Target::pin(call, request, use)
                           : target->pin(call, request, use);
}

call::SubscriptionHub* RedisDoor::hub(std::string_view channel) {
  call::Target* const target = next_ ? next_(publish_command(), channel) : nullptr;
  return target == nullptr ? nullptr : target->hub(channel);
}

}  // namespace kvferry::route

#include "proxy/front/redis/tracking/key_use.h"

#include <cstddef>
#include <span>
#include <string_view>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/set_options.h"
#include "core/protocol/redis_commands/waiting.h"

namespace kvferry::front {

namespace {

bool is_unconditional_set(const redis::Request& request) {
  constexpr std::size_t kFirstOption = 3;
  if (request.command.id != redis::Id::Set || request.arg_count < kFirstOption) {
    return false;
  }
  if (!request.is_complete()) {
    return request.arg_count == kFirstOption;
  }
  const redis::SetOptions options = redis::set_options_of(request.args);
  return options.is_plain() && (!options.form || options.is_relative());
}

}  // namespace

KeyUse key_use_of(const redis::Request& request) {
  const redis::Command& command = request.command;
  if (command.routing == redis::Routing::Session || (command.flags & redis::kPubSub) != 0) {
    return KeyUse::None;
  }
  if (!command.is_write()) {
    return request.is_complete() && redis::waiting_of(command, request.args).is_possible
               ? KeyUse::BlockingRead
               : KeyUse::Read;
  }
  if (command.has(redis::Trait::Flushes)) {
    return KeyUse::Flush;
  }
  return command.has(redis::Trait::AlwaysWrites) || is_unconditional_set(request)
             ? KeyUse::CertainWrite
             : KeyUse::Write;
}

}  // namespace kvferry::front

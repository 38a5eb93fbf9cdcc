#include "proxy/route/traits/request_traits.h"

#include <algorithm>
#include <utility>

#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/resp/words.h"

namespace kvferry::route {
namespace {

using redis::Trait;
using enum RequestTrait;

constexpr std::uint32_t kRoutedTraits =
    redis::trait_bit(Trait::Nondeterministic) | redis::trait_bit(Trait::Cursor) |
    redis::trait_bit(Trait::NamesKeys) | redis::trait_bit(Trait::KeyPatterns) |
    redis::trait_bit(Trait::OtherDatabase) | redis::trait_bit(Trait::AllKeys);

bool is_always_plain(const redis::Command& command) {
  return (command.traits & kRoutedTraits) == 0 && (command.flags & redis::kPubSub) == 0 &&
         command.key_rule != redis::KeyRule::None && command.key_rule != redis::KeyRule::Script;
}

bool has_hidden_keys(const redis::Request& request) {
  if (request.command.key_rule == redis::KeyRule::Script) {
    return request.args.size() > 2 && request.args[2] == "0";
  }
  if (!request.command.has(Trait::KeyPatterns)) {
    return false;
  }
  const redis::SortPatterns patterns = redis::find_sort_patterns(request.args);
  return patterns.has_by || patterns.has_get;
}

bool reaches_other_database(const redis::Request& request) {
  constexpr std::size_t kCopyOptionsAt = 3;
  return request.command.id == redis::Id::Copy
             ? resp::has_among(request.args, kCopyOptionsAt, {"db"})
             : request.command.has(Trait::OtherDatabase);
}

/// Returns the trait that says what a command works on, unless that is the keys which it names.
RequestTraits subject_of(const redis::Command& command) {
  if ((command.flags & redis::kPubSub) != 0) {
    return bit_of(Channel);
  }
  if (command.has(Trait::Flushes)) {
    return bit_of(Flush);
  }
  if (command.has(Trait::AllKeys)) {
    return bit_of(command.id == redis::Id::Keys || command.id == redis::Id::Scan ? Listing
                                                                                 : Census);
  }
  if (command.key_rule == redis::KeyRule::Script || command.name.starts_with("script|") ||
      command.name.starts_with("function|")) {
    return bit_of(Script);
  }
  const bool is_for_server =
      command.routing == redis::Routing::Broadcast || command.routing == redis::Routing::Keyless;
  return is_for_server ? bit_of(NoKey) : 0;
}

}  // namespace

RequestTraits traits_of(const redis::Request& request) noexcept {
  const redis::Command& command = request.command;
  if (is_always_plain(command)) [[likely]] {
    return 0;
  }
  RequestTraits traits = subject_of(command);
  for (const auto& [has, trait] : {std::pair(command.has(Trait::Nondeterministic), Chance),
                                   std::pair(command.has(Trait::Cursor), Cursor),
                                   std::pair(command.has(Trait::NamesKeys), NamesKeys),
                                   std::pair(has_hidden_keys(request), HiddenKeys),
                                   std::pair(reaches_other_database(request), OtherDatabase)}) {
    traits |= has ? bit_of(trait) : 0;
  }
  return traits;
}

RequestTraits traits_of(const request::RedisCommandOrBlock& ask) {
  if (ask.request != nullptr) [[likely]] {
    return traits_of(*ask.request);
  }
  RequestTraits traits = 0;
  if (!std::ranges::all_of(ask.block->commands,
                           [](const auto& queued) { return is_always_plain(*queued.command); })) {
    redis::for_each_request(*ask.block, [&traits](const redis::Request& request) {
      traits |= traits_of(request);
      return true;
    });
  }
  return traits;
}

RequestTraits traits_of(const request::RouteRequest& request) {
  using memcache::Command;
  if (const request::RouteCommand* const command = request.redis()) {
    return traits_of(command->ask());
  }
  const Command command = request.command();
  const bool has_cas =
      request.is_meta()
          ? request.find_flag('c').is_found || request.find_flag('C').is_found
          : command == Command::Gets || command == Command::Gats || command == Command::Cas;
  return has_cas ? bit_of(Cas) : 0;
}

RequestTraits traits_of(const redis::Request& request, call::PinUse use) noexcept {
  return traits_of(request) | bit_of(use == call::PinUse::Waiting ? Blocks : Watch);
}

}  // namespace kvferry::route

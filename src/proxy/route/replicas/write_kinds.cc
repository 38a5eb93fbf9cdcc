#include "proxy/route/replicas/write_kinds.h"

#include <fmt/format.h>
#include <string_view>
#include <vector>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/redis_commands/key_spec.h"
#include "core/protocol/redis_commands/set_options.h"
#include "core/request/each_request.h"

namespace kvferry::route {

WriteKind write_kind_of(const request::RedisCommandOrBlock& ask) {
  using redis::Id;
  if (ask.request == nullptr) {
    return WriteKind::Other;
  }
  switch (ask.command().id) {
    case Id::Del:
    case Id::Unlink:
      return WriteKind::Delete;
    case Id::Expire:
    case Id::Expireat:
    case Id::Pexpire:
    case Id::Pexpireat:
    case Id::Persist:
      return WriteKind::Expiry;
    case Id::Set:
      return redis::set_options_of(ask.request->args).is_plain() ? WriteKind::Overwrite
                                                                 : WriteKind::Other;
    default:
      return ask.command().has(redis::Trait::Overwrites) ? WriteKind::Overwrite : WriteKind::Other;
  }
}

bool compose_deletion(const request::RouteRequest& write, request::RouteRequest& out) {
  const request::RouteCommand* const command = write.redis();
  if (command == nullptr) {
    return out.assign(write.shown().base64_key ? fmt::format("md {} b\r\n", write.key())
                                               : fmt::format("delete {}\r\n", write.key()),
                      {});
  }
  std::vector<std::string_view> words = {"DEL"};
  redis::KeyPlaces keys;
  request::for_each_request(command->ask(), [&](const redis::Request& request) {
    redis::find_keys(request.command, request.args, keys);
    for (const redis::KeyPlace& key : keys.all()) {
      if (request::may_write(request.command) &&
          (key.access & (redis::kAccessRo | redis::kAccessNotKey)) == 0) {
        words.push_back(request.args[key.index]);
      }
    }
    return true;
  });
  if (words.size() > 1) {
    out.begin_command().assign(words, command->ask().session());
  }
  return words.size() > 1;
}

}  // namespace kvferry::route

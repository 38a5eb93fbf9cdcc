// Commands without keys that a transaction may contain.
#include <string>

#include "core/protocol/resp/integer.h"
#include "store/local/redis/store_commands.h"

namespace kvferry::local {

void StoreCommands::echo(Request& request) {
  request.reply.bulk(request.args[1]);
}

void StoreCommands::lolwut(Request& request) {
  request.reply.verbatim("txt", "kvferry: keys and values, carried across.\n");
}

void StoreCommands::ping(Request& request) {
  if (request.args.size() > 2) {
    request.reply.error("ERR wrong number of arguments for 'ping' command");
  } else if (request.args.size() == 2) {
    request.reply.bulk(request.args[1]);
  } else {
    request.reply.simple("PONG");
  }
}

/// The caller follows the change with redis::database_after().
void StoreCommands::select(Request& request) {
  std::int64_t database = 0;
  if (!resp::read_integer(request.args[1], database)) {
    request.reply.error(kNoIntegerError);
  } else if (database < 0 || database >= base::kStoreDatabases) {
    request.reply.error(base::kNoDatabaseError);
  } else {
    request.reply.simple("OK");
  }
}

void StoreCommands::time(Request& request) {
  constexpr std::int64_t kMillis = 1000;
  request.reply.array(2);
  request.reply.bulk(std::to_string(request.now_ms / kMillis));
  request.reply.bulk(std::to_string(request.now_ms % kMillis * kMillis));
}

void StoreCommands::unwatch(Request& request) {
  request.reply.simple("OK");
}

}  // namespace kvferry::local

#include "proxy/front/redis/commands/resp_handlers.h"

#include <vector>

#include "core/base/check.h"
#include "core/protocol/redis_commands/command_table.h"
#include "proxy/front/redis/commands/resp_client_commands.h"
#include "proxy/front/redis/commands/resp_operator_commands.h"

namespace kvferry::front {

namespace {

void add_handler(std::vector<const CommandHandler*>& by_id, const CommandHandler& handler) {
  KVF_CHECK(by_id[handler.command] == nullptr);
  by_id[handler.command] = &handler;
}

std::vector<const CommandHandler*> index_handlers_by_id() {
  std::vector<const CommandHandler*> by_id(redis::command_count() + 1, nullptr);
  for (const auto group :
       {acl_handlers(), client_handlers(), cluster_handlers(), key_report_handlers(),
        latency_handlers(), operator_handlers(), server_handlers()}) {
    for (const CommandHandler& handler : group) {
      add_handler(by_id, handler);
    }
  }
  return by_id;
}

}  // namespace

const CommandHandler* find_handler(const redis::Command& command) {
  static const std::vector<const CommandHandler*> kById = index_handlers_by_id();
  return kById[command.id];
}

}  // namespace kvferry::front

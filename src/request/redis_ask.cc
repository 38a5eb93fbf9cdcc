#include "request/redis_ask.h"

#include "protocol/redis_commands/command_table.h"

namespace kvferry::request {

const redis::Command& exec_command() noexcept {
  static const redis::Command* const kExec = redis::find_command("exec");
  return *kExec;
}

const redis::Command& publish_command() noexcept {
  static const redis::Command* const kPublish = redis::find_command("publish");
  return *kPublish;
}

}  // namespace kvferry::request

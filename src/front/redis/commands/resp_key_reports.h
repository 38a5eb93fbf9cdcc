// KVFERRY HOTKEYS and KVFERRY BIGKEYS.
#pragma once

#include <span>

#include "front/redis/commands/resp_command_context.h"

namespace kvferry::front {

std::span<const CommandHandler> key_report_handlers();

}  // namespace kvferry::front

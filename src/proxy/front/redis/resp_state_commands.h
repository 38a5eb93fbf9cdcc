// The commands that change the state of a Redis connection, and involve several of its parts, such
// as HELLO, RESET, SELECT, SUBSCRIBE and MONITOR.
//
// Threads: They run on the worker that owns the connection.
#pragma once

#include <string_view>

#include "proxy/front/redis/resp_parts.h"

namespace kvferry::front {

/// Runs `command` if it is one of them, and otherwise returns false. `reply` must write to
/// SessionHost::Scratch::reply, which stays empty if the reply comes later.
bool run_state_command(RespParts& client, const redis::Command& command, RespParts::Args args,
                       resp::ReplyWriter& reply);
/// Keeps the client's later commands from using another database than the one that it asked for.
void on_select_refused(RespParts& client, std::string_view database);

}  // namespace kvferry::front

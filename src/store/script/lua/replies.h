// Converts between Redis replies and Lua values.
//
// Source:  redis.io, "Redis Lua API reference"; redis-server 7.0.
// Threads: Call these within Sandbox::guard().
#pragma once

#include <array>
#include <cstddef>
#include <string>
#include <string_view>

#include "core/protocol/resp/reply_writer.h"
#include "store/script/lua/api.h"

namespace kvferry::script {

/// A table that is nested deeper becomes an error within the reply.
inline constexpr int kReplyDepthMax = 1000;

using NumberText = std::array<char, 32>;
/// Formats `number` as printf's "%.17g" does.
std::string_view format_number(double number, NumberText& room) noexcept;

/// Pushes the value of a command's reply. It raises an error if the reply is malformed.
void push_reply(lua_State* lua, std::string_view reply);

/// Pops a script's result, and appends it to `out` as a reply in `version`. It runs no Lua code.
void append_result(lua_State* lua, resp::Version version, std::string& out);

}  // namespace kvferry::script

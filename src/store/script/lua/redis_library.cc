// The table `redis`. Its functions and their errors are those of redis-server 7.0.
#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>
#include <string_view>
#include <utility>

#include "core/base/line_end.h"
#include "core/base/text.h"
#include "core/protocol/redis_commands/script_cache.h"
#include "store/script/lua/libraries.h"
#include "store/script/lua/replies.h"
#include "store/script/lua/sandbox.h"

namespace kvferry::script {
namespace {

constexpr std::string_view kBadArgumentsError = "ERR wrong number or type of arguments";
constexpr int kReplicateToAll = 3;

int return_error(lua_State* lua, std::string_view text) {
  push_wrapped(lua, "err", text);
  return 1;
}

int raise_error(lua_State* lua, std::string_view text) {
  return_error(lua, text);
  return lua_error(lua);
}

/// Puts the arguments into Sandbox::words. Returns the error, or an empty text.
std::string_view read_command(lua_State* lua, Sandbox& sandbox) {
  const int count = lua_gettop(lua);
  if (count == 0) {
    return "ERR Please specify at least one argument for this redis lib call";
  }
  sandbox.words.clear();
  sandbox.numbers.clear();
  sandbox.numbers.reserve(static_cast<std::size_t>(count) * sizeof(NumberText));
  for (int i = 1; i <= count; ++i) {
    const int type = lua_type(lua, i);
    if (type == LUA_TSTRING) {
      sandbox.words.push_back(text_at(lua, i));
    } else if (type == LUA_TNUMBER) {
      // Lua's own conversion keeps only 14 digits.
      NumberText room{};
      const std::size_t begin = sandbox.numbers.size();
      sandbox.numbers.append(format_number(lua_tonumber(lua, i), room));
      sandbox.words.push_back(std::string_view(sandbox.numbers).substr(begin));
    } else {
      return "ERR Lua redis lib command arguments must be strings or integers";
    }
  }
  return {};
}

int call_command(lua_State* lua, bool raises_errors) {
  Sandbox& sandbox = Sandbox::current();
  Sandbox::Run& run = sandbox.run;
  if (const std::string_view error = read_command(lua, sandbox); !error.empty()) {
    return raises_errors ? raise_error(lua, error) : return_error(lua, error);
  }
  const std::optional<std::string_view> reply =
      run.is_interrupted ? std::nullopt : run.host->call(sandbox.words, run.version);
  if (!reply) {
    run.is_interrupted = true;
    return raise_error(lua, "ERR kvferry: the script was interrupted");
  }
  lua_settop(lua, 0);
  push_reply(lua, *reply);
  return raises_errors && reply->starts_with('-') ? lua_error(lua) : 1;
}

int check_command(lua_State* lua) {
  Sandbox& sandbox = Sandbox::current();
  if (const std::string_view error = read_command(lua, sandbox); !error.empty()) {
    return raise_error(lua, error);
  }
  const std::optional<bool> is_allowed = sandbox.run.host->allows(sandbox.words);
  if (!is_allowed) {
    return raise_error(lua, "ERR Invalid command passed to redis.acl_check_cmd()");
  }
  lua_pushboolean(lua, *is_allowed ? 1 : 0);
  return 1;
}

bool has_one_string(lua_State* lua) {
  return lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING;
}

/// The first word is the error's code. A text of one word gets the code ERR.
int make_error_reply(lua_State* lua) {
  if (!has_one_string(lua)) {
    return return_error(lua, kBadArgumentsError);
  }
  std::string_view text = before_nul(text_at(lua, 1));
  text.remove_prefix(text.starts_with('-') ? 1 : 0);
  const bool has_code = text.find(' ') != std::string_view::npos;
  push_text(lua, has_code ? base::take_until(text, " ") : "ERR");
  push_text(lua, " ");
  push_text(lua, base::trim(text, base::kLineEnd));
  lua_concat(lua, 3);
  return return_error(lua, text_at(lua, -1));
}

int make_status_reply(lua_State* lua) {
  if (!has_one_string(lua)) {
    return return_error(lua, kBadArgumentsError);
  }
  push_wrapped(lua, "ok", text_at(lua, 1));
  return 1;
}

int hash_text(lua_State* lua) {
  if (lua_gettop(lua) != 1) {
    return raise_error(lua, "ERR wrong number of arguments");
  }
  const redis::ScriptDigest digest = redis::ScriptDigest::of(text_at(lua, 1));
  std::string& text = Sandbox::current().numbers;
  text = digest.text();
  push_text(lua, text);
  return 1;
}

int write_log(lua_State* lua) {
  const int count = lua_gettop(lua);
  if (count < 2) {
    return raise_error(lua, "ERR redis.log() requires two arguments or more.");
  }
  if (lua_isnumber(lua, 1) == 0) {
    return raise_error(lua, "ERR First argument must be a number (log level).");
  }
  const lua_Number level = lua_tonumber(lua, 1);
  const bool is_level = level > -1 && level < static_cast<int>(LogLevel::Warning) + 1;
  if (!is_level) {
    return raise_error(lua, "ERR Invalid debug level.");
  }
  Sandbox& sandbox = Sandbox::current();
  sandbox.words.clear();
  for (int i = 2; i <= count; ++i) {
    sandbox.words.push_back(text_at(lua, i));
  }
  sandbox.run.host->log(static_cast<LogLevel>(static_cast<int>(level)), sandbox.words);
  return 0;
}

int set_protocol(lua_State* lua) {
  if (lua_gettop(lua) != 1) {
    return raise_error(lua, "ERR redis.setresp() requires one argument.");
  }
  const lua_Integer version = lua_tointeger(lua, 1);
  if (version != 2 && version != 3) {
    return raise_error(lua, "ERR RESP version must be 2 or 3.");
  }
  Sandbox::current().run.version = static_cast<resp::Version>(version);
  return 0;
}

/// Only checks its argument, because a store keeps and replicates every write.
int set_replication(lua_State* lua) {
  if (lua_gettop(lua) != 1) {
    return raise_error(lua, "ERR redis.set_repl() requires two arguments.");
  }
  if (const lua_Integer flags = lua_tointeger(lua, 1); flags < 0 || flags > kReplicateToAll) {
    return raise_error(
        lua, "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
  }
  return 0;
}

template <int Truth>
int return_boolean(lua_State* lua) {
  lua_pushboolean(lua, Truth);
  return 1;
}

constexpr luaL_Reg kRedisFunctions[] = {
    {"acl_check_cmd", &check_command},
    {"breakpoint", &return_boolean<0>},
    {"call", [](lua_State* lua) { return call_command(lua, true); }},
    {"debug", [](lua_State* /*lua*/) { return 0; }},
    {"error_reply", &make_error_reply},
    {"log", &write_log},
    {"pcall", [](lua_State* lua) { return call_command(lua, false); }},
    {"replicate_commands", &return_boolean<1>},
    {"set_repl", &set_replication},
    {"setresp", &set_protocol},
    {"sha1hex", &hash_text},
    {"status_reply", &make_status_reply},
    {nullptr, nullptr}};

constexpr std::pair<const char*, int> kRedisConstants[] = {
    {"LOG_DEBUG", static_cast<int>(LogLevel::Debug)},
    {"LOG_VERBOSE", static_cast<int>(LogLevel::Verbose)},
    {"LOG_NOTICE", static_cast<int>(LogLevel::Notice)},
    {"LOG_WARNING", static_cast<int>(LogLevel::Warning)},
    {"REPL_NONE", 0},
    {"REPL_AOF", 1},
    {"REPL_SLAVE", 2},
    {"REPL_REPLICA", 2},
    {"REPL_ALL", kReplicateToAll},
    {"REDIS_VERSION_NUM", 0x07000f}};

}  // namespace

void push_redis_library(lua_State* lua) {
  lua_newtable(lua);
  luaL_register(lua, nullptr, kRedisFunctions);
  for (const auto& [name, number] : kRedisConstants) {
    lua_pushinteger(lua, number);
    lua_setfield(lua, -2, name);
  }
  push_text(lua, "7.0.15");
  lua_setfield(lua, -2, "REDIS_VERSION");
}

}  // namespace kvferry::script

#include "lua/router.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "core/request/redis_answers.h"
#include "core/request/route_command.h"
#include "lua/native_hook.h"
#include "lua/redis_command_selector.h"
#include "lua/stack.h"
#include "lua/worker_state.h"
#include "proxy/route/traits/request_traits.h"

namespace kvferry::lua {

std::string_view PrefixRule::find(std::string_view key) const {
  std::string_view rest = key;
  if (is_anchored) {
    // If a delimiter has several bytes, the key needs at least two more bytes after `start`.
    const bool is_long = start.size() > 1 || stop.size() > 1;
    if (!key.starts_with(start) || (is_long && key.size() < start.size() + 2)) {
      return {};
    }
    rest.remove_prefix(start.size());
  }
  const std::size_t end = rest.find(stop);
  return end == std::string_view::npos ? std::string_view{} : rest.substr(0, end);
}

Hookable* Router::CommandMap::find(memcache::Command command) const {
  Hookable* exact = by_command[static_cast<std::size_t>(command)];
  return exact != nullptr ? exact : for_storage;
}

constexpr std::string_view kNoStripError =
    "ERR kvferry: a router with strip = true cannot rename the keys in a reply or a pattern; use "
    "the route rename of a YAML file";

RedisStripper::RedisStripper(std::string prefix, const RedisAttachments& hooks)
    : prefix_(std::move(prefix)), hooks_(hooks) {}

void RedisStripper::serve(call::Call& call, const request::RedisCommandOrBlock& ask) {
  using enum route::RequestTrait;
  const route::RequestTraits traits = route::traits_of(ask);
  if ((traits & (bit_of(NamesKeys) | bit_of(HiddenKeys))) != 0) [[unlikely]] {
    request::refuse_redis(call, kNoStripError);
    return;
  }
  const RedisHook hook = hooks_.find(ask.command());
  request::RouteCommand stripped;
  stripped.borrow(ask);
  if (hook.target == nullptr || !stripped.rename_keys(prefix_, {})) {
    request::refuse_redis(call, request::kNoRedisRouteError);
    return;
  }
  // The parent's shared request still has the old key names, so later routes must not use it.
  call.shared_request = nullptr;
  hook.target->serve(call, stripped.ask());
}

std::string_view RedisStripper::join(const redis::Request& request, call::BlockPlace& place) {
  const RedisHook hook = hooks_.find(request::exec_command());
  request::RouteCommand stripped;
  stripped.borrow(request::RedisCommandOrBlock(request));
  if (hook.target == nullptr || !stripped.rename_keys(prefix_, {})) {
    return request::kNoRedisRouteError;
  }
  const redis::Request* const renamed = stripped.ask().request;
  KVF_CHECK(renamed != nullptr);
  return hook.target->join(*renamed, place);
}

Router::Router(WorkerState& state) : state_(state), divider_(state.calls(), *this) {}

Router::CommandMap& Router::prefix(std::string_view text) {
  if (std::ranges::find(sizes_, text.size()) == sizes_.end()) {
    sizes_.push_back(text.size());
    std::ranges::sort(sizes_, std::greater<>());
  }
  return map_[std::string(text)];
}

void Router::strip() {
  for (auto& [text, map] : map_) {
    std::string whole = rule.is_longest ? text : text + rule.stop;
    if (rule.is_anchored) {
      whole.insert(0, rule.start);
    }
    map.stripper = std::make_unique<RedisStripper>(std::move(whole), map.redis);
  }
}

Router::~Router() {
  while (acquired_ != 0) {
    release();
  }
}

/// Returns the entry for the prefix of `key`, or null if there is none.
const Router::CommandMap* Router::find_map(std::string_view key) const {
  if (!rule.is_longest) {
    const std::string_view found = rule.find(key);
    const auto entry = found.empty() ? map_.end() : map_.find(found);
    return entry == map_.end() ? nullptr : &entry->second;
  }
  for (const std::size_t size : sizes_) {
    const auto entry = key.size() < size ? map_.end() : map_.find(key.substr(0, size));
    if (entry != map_.end()) {
      return &entry->second;
    }
  }
  return nullptr;
}

Hookable* Router::select(const memcache::Request& request) const {
  if (request.key.empty() && memcache::has_key(request.command)) {
    return nullptr;
  }
  if (!map_.empty()) {
    const CommandMap* const entry = find_map(request.key);
    if (entry != nullptr) {
      if (Hookable* hook = entry->find(request.command)) {
        return hook;
      }
    }
  }
  Hookable* hook = commands.by_command[static_cast<std::size_t>(request.command)];
  return hook != nullptr ? hook : fallback;
}

void Router::send(call::Call& call, const memcache::Request& request) {
  Hookable* hook = select(request);
  if (hook == nullptr) {
    call::fail(call, kStartFailureLine, call::not_sent(call::FailureKind::Rejected));
    return;
  }
  hook->send(call, request);
}

void Router::serve(call::Call& call, const request::RedisCommandOrBlock& ask) {
  divider_.send(call, ask);
}

std::string_view Router::join(const redis::Request& request, call::BlockPlace& place) {
  return divider_.join(request, place);
}

call::Target* Router::find_way(const redis::Command& command, std::string_view key) {
  const CommandMap* const entry = key.empty() ? nullptr : find_map(key);
  RedisHook hook = entry == nullptr ? RedisHook() : entry->redis.find(command);
  if (hook.target != nullptr && entry->stripper != nullptr) {
    return entry->stripper.get();
  }
  if (hook.target == nullptr) {
    hook = commands.redis.find(command);
  }
  return hook.target != nullptr ? hook.target : redis_fallback;
}

void Router::list_ways(const redis::Command& command, std::vector<call::Target*>& targets) {
  const auto add = [&](Hookable* hook) {
    if (hook != nullptr && std::ranges::find(targets, hook) == targets.end()) {
      targets.push_back(hook);
    }
  };
  for (const auto& [text, map] : map_) {
    add(map.redis.find(command).target);
  }
  Hookable* const plain = commands.redis.find(command).target;
  add(plain != nullptr ? plain : redis_fallback);
}

ForwardTarget Router::forward_target(const memcache::Request& request) {
  Hookable* hook = select(request);
  if (hook == nullptr) {
    return {};
  }
  ForwardTarget forward_target = hook->forward_target(request);
  forward_target.is_for_all_keys = forward_target.is_for_all_keys && map_.empty();
  return forward_target;
}

template <typename Visit>
void Router::for_each(Visit visit) {
  const auto visit_map = [&visit](CommandMap& map) {
    for (Hookable* hook : map.by_command) {
      if (hook != nullptr) {
        visit(*hook);
      }
    }
    if (map.for_storage != nullptr) {
      visit(*map.for_storage);
    }
    for (const RedisAttachments::Entry& entry : map.redis.entries()) {
      visit(*entry.hook.target);
    }
  };
  for (auto& [prefix, map] : map_) {
    visit_map(map);
  }
  visit_map(commands);
  if (fallback != nullptr) {
    visit(*fallback);
  }
  if (redis_fallback != nullptr) {
    visit(*redis_fallback);
  }
}

void Router::acquire() {
  if (acquired_++ == 0) {
    for_each([](Hookable& hook) { hook.acquire(); });
    state_.names().add_generators("mcp_router", 1);
    state_.names().add_slots("mcp_router", 0);
    state_.pin(this);
  }
}

void Router::release() {
  if (--acquired_ == 0) {
    for_each([](Hookable& hook) { hook.release(); });
    state_.names().add_generators("mcp_router", -1);
    state_.unpin(this);
  }
}

namespace {

int collect_router(lua_State* lua) {
  std::destroy_at(router_at(lua, 1));
  return 0;
}

constexpr luaL_Reg kRouterMetamethods[] = {{"__gc", &collect_router}, {nullptr, nullptr}};

/// Returns the generator or native route at the top of the stack, and anchors it in the router at
/// stack index 2.
Hookable* take_hook(lua_State* lua) {
  Hookable* hook = generator_at(lua, -1);
  if (hook == nullptr) {
    hook = native_hook_at(lua, -1);
  }
  if (hook == nullptr) {
    if (router_at(lua, -1) != nullptr) {
      raise(lua, "cannot nest a router in mcp.router_new");
    }
    luaL_checkudata(lua, -1, kGeneratorType);
  }
  lua_getiuservalue(lua, 2, 1);
  lua_pushvalue(lua, -2);
  lua_rawseti(lua, -2, static_cast<lua_Integer>(lua_rawlen(lua, -2)) + 1);
  lua_pop(lua, 1);
  return hook;
}

/// Reads a table of commands at the top of the stack.
void read_commands(lua_State* lua, Router::CommandMap& map, Hookable** for_all) {
  lua_pushnil(lua);
  while (lua_next(lua, -2) != 0) {
    if (redis_selector_at(lua, -2)) {
      Hookable* const hook = take_hook(lua);  // May raise, so the selector is not kept across it.
      // NOLINTNEXTLINE(bugprone-unchecked-optional-access): checked above
      map.redis.put(*redis_selector_at(lua, -2), {.target = hook});
      lua_pop(lua, 1);
      continue;
    }
    if (lua_isinteger(lua, -2) == 0) {
      raise(lua, "Non integer key in router command map in router_new");
    }
    const lua_Integer number = lua_tointeger(lua, -2);
    if (number == kCommandAnyStorage) {
      *for_all = take_hook(lua);
    } else {
      const memcache::Command command = number < 1 || number >= kCommandEndStorage
                                            ? memcache::Command::Unknown
                                            : command_of_number(static_cast<unsigned>(number));
      if (command == memcache::Command::Unknown) {
        raise(lua, "Bad command in router command map in router_new");
      }
      map.by_command[static_cast<std::size_t>(command)] = take_hook(lua);
    }
    lua_pop(lua, 1);
  }
}

void read_map(lua_State* lua, Router& router) {
  lua_pushnil(lua);
  while (lua_next(lua, -2) != 0) {
    if (lua_type(lua, -2) != LUA_TSTRING) {
      raise(lua, "unhandled data in router_new map");
    }
    Router::CommandMap& entry = router.prefix(text_at(lua, -2));
    if (lua_istable(lua, -1)) {
      read_commands(lua, entry, &entry.for_storage);
    } else if (lua_isuserdata(lua, -1) != 0) {
      // A single hook takes every command that has a key. The others have no prefix.
      entry.for_storage = take_hook(lua);
      entry.redis.put({}, {.target = entry.for_storage});
    } else {
      raise(lua, "unhandled data in router_new map");
    }
    lua_pop(lua, 1);
  }
}

/// Reads the separator `name` from the table in argument 1. Returns false if it is absent.
bool read_separator(lua_State* lua, const char* name, std::string& out) {
  const int type = lua_getfield(lua, 1, name);
  if (type == LUA_TNIL) {
    lua_pop(lua, 1);
    return false;
  }
  if (type != LUA_TSTRING) {
    raise_format(lua, "must pass a string to %s in mcp.router_new", name);
  }
  const std::string_view text = text_at(lua, -1);
  if (text.size() > kSeparatorBytesMax) {
    raise_format(lua, "%s is too long in mcp.router_new", name);
  }
  if (text.empty()) {
    raise_format(lua, "must pass a non-zero length string to %s in mcp.router_new", name);
  }
  out.assign(text);
  lua_pop(lua, 1);
  return true;
}

void read_rule(lua_State* lua, PrefixRule& rule) {
  const int type = lua_getfield(lua, 1, "mode");
  const std::string_view mode = type == LUA_TSTRING ? text_at(lua, -1) : "prefix";
  if (type != LUA_TNIL && mode != "prefix" && mode != "anchor" && mode != "longest") {
    raise(lua, "unknown type passed to mcp.router_new");
  }
  rule.is_anchored = mode == "anchor";
  rule.is_longest = mode == "longest";
  lua_pop(lua, 1);
  const bool has_stop = read_separator(lua, "stop", rule.stop);
  if (rule.is_anchored && read_separator(lua, "start", rule.start) != has_stop) {
    raise(lua, "must specify start and stop if mode is anchor in mcp.router_new");
  }
}

int new_router(lua_State* lua) {
  if (lua_istable(lua, 1) == 0) {
    return raise(lua, "Must pass a table of arguments to mcp.router_new");
  }
  lua_settop(lua, 1);
  auto& state = Vm::owner_of<WorkerState>(lua);
  void* memory = lua_newuserdatauv(lua, sizeof(Router), 1);
  lua_newtable(lua);
  lua_setiuservalue(lua, 2, 1);
  Router& router = *std::construct_at(static_cast<Router*>(memory), state);
  luaL_setmetatable(lua, kRouterType);
  state.register_object(lua, &router);
  const int map = lua_getfield(lua, 1, "map");
  const int commands = lua_getfield(lua, 1, "cmap");
  if (map == LUA_TNIL && commands == LUA_TNIL) {
    return raise(lua, "Must pass map and/or cmap to mcp.router_new");
  }
  if (map != LUA_TNIL && map != LUA_TTABLE) {
    return raise(lua, "Must pass a table to map argument of router_new");
  }
  if (commands != LUA_TNIL && commands != LUA_TTABLE) {
    return raise(lua, "Must pass a table to cmap argument of mcp.router_new");
  }
  if (commands == LUA_TTABLE) {
    read_commands(lua, router.commands, &router.fallback);
  }
  lua_pop(lua, 1);
  if (map == LUA_TTABLE) {
    read_rule(lua, router.rule);
    read_map(lua, router);
    if (lua_getfield(lua, 1, "strip") != LUA_TNIL && lua_toboolean(lua, -1) != 0) {
      router.strip();
    }
    lua_pop(lua, 1);
  }
  lua_pop(lua, 1);
  if (lua_getfield(lua, 1, "default") != LUA_TNIL) {
    router.fallback = take_hook(lua);
    router.redis_fallback = router.fallback;
  }
  lua_settop(lua, 2);
  return 1;
}

}  // namespace

Router* router_at(lua_State* lua, int index) {
  return static_cast<Router*>(luaL_testudata(lua, index, kRouterType));
}

void define_router(lua_State* lua) {
  define_type(lua, kRouterType, kNoFunctions, kRouterMetamethods);
  lua_pushcfunction(lua, &new_router);
  lua_setfield(lua, -2, "router_new");
}

}  // namespace kvferry::lua

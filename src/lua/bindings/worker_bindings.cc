// The `mcp` functions of workers, other than generators, routers, requests and responses.
#include <chrono>
#include <cmath>
#include <limits>
#include <memory>

#include "core/protocol/memcache/line_check.h"
#include "lua/bindings/ring_levels.h"
#include "lua/boxes.h"
#include "lua/log_line.h"
#include "lua/native_hook.h"
#include "lua/router.h"
#include "lua/stack.h"
#include "lua/worker_state.h"

namespace kvferry::lua {

using memcache::Command;

namespace {

constexpr const char* kLimiterType = "mcp.ratelim_tbf";
constexpr const char* kSharedLimiterType = "mcp.ratelim_global_tbf";
constexpr lua_Number kLimiterMax = 4294967294.0;

WorkerState& state_of(lua_State* lua) {
  return Vm::owner_of<WorkerState>(lua);
}

/// A script's handle of a pool, or of the embedded cache, which the script does not own.
struct PoolBox {
  route::RouteChild child;
  std::unique_ptr<call::Target> owned;
  ConfigValue::RedisPool redis;  // This reference keeps the pool alive.
  ConfigValue::Named ring;       // Null unless the pool is a ring.
  bool has_depth_limits = false;
};

// mcp.attach

/// Wraps the plain function at `index` in a generator, and pushes that.
Generator& wrap_function(lua_State* lua, int index, WorkerState& state) {
  Generator& generator = push_generator(lua, state);
  generator.push_anchors(lua);
  lua_pushvalue(lua, index);
  lua_pushcclosure(
      lua,
      [](lua_State* inner) {
        lua_pushvalue(inner, lua_upvalueindex(1));
        return 1;
      },
      1);
  lua_setfield(lua, -2, "f");
  lua_pop(lua, 1);
  generator.set_ready("anonymous", 0);
  return generator;
}

std::string_view check_tag(lua_State* lua, int index) {
  if (lua_isnoneornil(lua, index)) {
    return {};
  }
  const std::string_view tag = check_text(lua, index);
  if (tag.empty() || tag.size() > kTagBytesMax) {
    raise(lua, "mcp.attach: tag must be 1 to 8 characters");
  }
  return tag;
}

/// Whether commands of `number`, which may be a group, include `command`.
bool covers(lua_Integer number, Command command) {
  if (command == Command::Unknown || command == Command::Mn) {
    return false;
  }
  const unsigned own = command_number(command);
  if (number == kCommandAny) {
    return own != 0;
  }
  if (number == kCommandAnyStorage) {
    return own != 0 && own < kCommandEndStorage;
  }
  return own != 0 && own == static_cast<unsigned>(number);
}

void stage_all(lua_State* lua, WorkerState& state, lua_Integer number, Hookable* target,
               std::string_view tag) {
  for (std::size_t i = 0; i < memcache::kCommandCount; ++i) {
    const auto command = static_cast<Command>(i);
    if (covers(number, command)) {
      lua_pushvalue(lua, -1);
      state.stage(lua, StagedHook{.tag = std::string(tag), .command = command, .target = target});
    }
  }
}

/// Stages the hook at the top of the stack for Redis clients. No object with a destructor is alive
/// when this raises an error.
void stage_redis(lua_State* lua, WorkerState& state, Hookable* target, std::string_view tag) {
  bool is_split = false;
  if (lua_istable(lua, 4)) {
    lua_getfield(lua, 4, "split");
    is_split = lua_type(lua, -1) == LUA_TSTRING && text_at(lua, -1) == "key";
    if (!is_split && lua_isnil(lua, -1) == 0) {
      raise(lua, "mcp.attach: split can be \"key\" only");
    }
    lua_pop(lua, 1);
  }
  // A RedisCommandSelector owns a string, so it is not kept across raise(), which skips
  // destructors. NOLINTBEGIN(bugprone-unchecked-optional-access): the caller has checked the
  // argument
  const std::string_view refusal = attach_refusal(*redis_selector_at(lua, 1));
  if (!refusal.empty()) {
    raise(lua, refusal);
  }
  state.stage(lua, StagedRedisHook{.tag = std::string(tag),
                                   .selector = *redis_selector_at(lua, 1),
                                   .hook = {.target = target, .is_split = is_split}});
  // NOLINTEND(bugprone-unchecked-optional-access)
}

int attach(lua_State* lua) {
  const bool is_redis = redis_selector_at(lua, 1).has_value();
  const lua_Integer number = is_redis ? 0 : luaL_checkinteger(lua, 1);
  WorkerState& state = state_of(lua);
  lua_settop(lua, 4);
  const std::string_view tag = check_tag(lua, 3);
  Hookable* target = nullptr;
  if (lua_isfunction(lua, 2) != 0) {
    target = &wrap_function(lua, 2, state);
  } else if (Generator* generator = generator_at(lua, 2)) {
    if (generator->is_closed()) {
      return raise(lua, "mcp.attach: cannot use a previously replaced function");
    }
    if (!generator->is_ready()) {
      return raise(lua, "mcp.attach: must pass a function");
    }
    target = generator;
    lua_pushvalue(lua, 2);
  } else if (Router* router = router_at(lua, 2)) {
    target = router;
    lua_pushvalue(lua, 2);
  } else if (NativeHook* native = native_hook_at(lua, 2)) {
    target = native;
    lua_pushvalue(lua, 2);
  } else {
    return raise(lua, "mcp.attach: must pass a function");
  }
  if (is_redis) {
    stage_redis(lua, state, target, tag);
  } else {
    stage_all(lua, state, number, target, tag);
  }
  return 0;
}

/// Implements mcp.channel_pool(prefix or nil, pool).
int set_channel_pool(lua_State* lua) {
  const std::string_view beginning =
      lua_isnil(lua, 1) != 0 ? std::string_view() : check_text(lua, 1);
  const auto* const box = static_cast<const PoolBox*>(luaL_testudata(lua, 2, kPoolType));
  if (box == nullptr || !box->child.serves_redis()) {
    return raise(lua, "mcp.channel_pool: needs a pool of Redis servers, or mcp.internal_handler");
  }
  lua_settop(lua, 2);
  state_of(lua).stage_channels(lua, beginning, *box->child.target);
  return 0;
}

// Counting and logging.

int stat(lua_State* lua) {
  const lua_Integer index = luaL_checkinteger(lua, 1);
  const lua_Integer change = luaL_checkinteger(lua, 2);
  const UserCounters* counters = state_of(lua).user_counters_now();
  if (counters == nullptr) {
    return raise(lua, "no stats counters initialized");
  }
  if (index < 1 || static_cast<std::size_t>(index) >= counters->size()) {
    return raise(lua, "stat index out of range");
  }
  state_of(lua).count_for_user(static_cast<std::size_t>(index), change);
  return 0;
}

int log_message(lua_State* lua) {
  WorkerState& state = state_of(lua);
  if (state.events().wants_messages()) {
    const std::string_view text = check_text(lua, 1);
    state.events().on_message(text.substr(0, kLogMessageBytesMax));
  }
  return 0;
}

/// Returns the response at `index`, or null if the value is nil or a string.
const request::RouteReply* check_logged_reply(lua_State* lua, int index) {
  if (lua_isnoneornil(lua, index) || lua_type(lua, index) == LUA_TSTRING) {
    return nullptr;
  }
  return &check_reply(lua, index);
}

void write_request(WorkerState& state, const request::RouteReply* reply,
                   const request::RouteRequest& request, std::string_view detail, lua_Integer fd) {
  state.events().on_request(compose_request_line(reply, &request, detail, static_cast<int>(fd)));
}

int log_request(lua_State* lua) {
  WorkerState& state = state_of(lua);
  if (!state.events().wants_requests()) {
    return 0;
  }
  const request::RouteRequest& request = check_request(lua, 1);
  const request::RouteReply* reply = check_logged_reply(lua, 2);
  const std::string_view detail = lua_isnoneornil(lua, 3) ? std::string_view{} : check_text(lua, 3);
  const lua_Integer fd = luaL_optinteger(lua, 4, state.running_fd());
  write_request(state, reply, request, detail, fd);
  return 0;
}

int log_sample(lua_State* lua) {
  WorkerState& state = state_of(lua);
  if (!state.events().wants_requests()) {
    return 0;
  }
  const lua_Integer deadline = luaL_checkinteger(lua, 1);
  const lua_Integer rate = luaL_checkinteger(lua, 2);
  luaL_checktype(lua, 3, LUA_TBOOLEAN);
  const bool logs_errors = lua_toboolean(lua, 3) != 0;
  const request::RouteRequest& request = check_request(lua, 4);
  const request::RouteReply* reply = check_logged_reply(lua, 5);
  const std::string_view detail = lua_isnoneornil(lua, 6) ? std::string_view{} : check_text(lua, 6);
  const lua_Integer fd = luaL_optinteger(lua, 7, state.running_fd());
  const auto bounded_rate = static_cast<std::uint32_t>(std::min<lua_Integer>(
      std::max<lua_Integer>(rate, 0), std::numeric_limits<std::uint32_t>::max()));
  if (state.wants_sample(reply, base::Millis(std::max<lua_Integer>(deadline, 0)), bounded_rate,
                         logs_errors)) {
    write_request(state, reply, request, detail, fd);
  }
  return 0;
}

int real_millis(lua_State* lua) {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  lua_pushinteger(lua, std::chrono::duration_cast<base::Millis>(now).count());
  return 1;
}

int mono_millis(lua_State* lua) {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  lua_pushinteger(lua, std::chrono::duration_cast<base::Millis>(now).count());
  return 1;
}

// Limiters.

int take_tokens(lua_State* lua) {
  auto* bucket = static_cast<route::TokenBucket*>(luaL_checkudata(lua, 1, kLimiterType));
  const lua_Integer count = luaL_checkinteger(lua, 2);
  lua_pushboolean(lua, bucket->take(count, std::chrono::steady_clock::now()) ? 1 : 0);
  return 1;
}

int make_limiter(lua_State* lua) {
  const route::TokenBucketOptions options = read_bucket_options(lua, 1);
  push_userdata<route::TokenBucket>(lua, kLimiterType, options, std::chrono::steady_clock::now());
  return 1;
}

int take_shared_tokens(lua_State* lua) {
  auto* bucket = static_cast<ConfigValue::Limiter*>(luaL_checkudata(lua, 1, kSharedLimiterType));
  const lua_Integer count = luaL_checkinteger(lua, 2);
  lua_pushboolean(lua, (*bucket)->take(count, std::chrono::steady_clock::now()) ? 1 : 0);
  return 1;
}

constexpr luaL_Reg kLimiterMeta[] = {{"__call", &take_tokens}, {nullptr, nullptr}};
constexpr luaL_Reg kSharedLimiterMeta[] = {
    {"__call", &take_shared_tokens}, {"__gc", &collect<ConfigValue::Limiter>}, {nullptr, nullptr}};

constexpr luaL_Reg kFunctions[] = {{"attach", &attach},
                                   {"channel_pool", &set_channel_pool},
                                   {"internal", &run_local},
                                   {"log", &log_message},
                                   {"log_req", &log_request},
                                   {"log_reqsample", &log_sample},
                                   {"ratelim_tbf", &make_limiter},
                                   {"stat", &stat},
                                   {"time_mono_millis", &mono_millis},
                                   {"time_real_millis", &real_millis},
                                   {nullptr, nullptr}};

/// Returns the field `name` of the table at `index`, or 0 if it is absent.
std::uint32_t read_bucket_field(lua_State* lua, int index, const char* name) {
  const int type = lua_getfield(lua, index, name);
  lua_Number value = 0;
  if (type != LUA_TNIL) {
    int is_number = 0;
    value = lua_tonumberx(lua, -1, &is_number);
    if (is_number == 0 || !(value >= 0 && value <= kLimiterMax) || std::floor(value) != value) {
      raise(lua, "mcp.ratelim_tbf: arguments must be unsigned 32 bit integer");
    }
  }
  lua_pop(lua, 1);
  return static_cast<std::uint32_t>(value);
}

}  // namespace

route::TokenBucketOptions read_bucket_options(lua_State* lua, int index) {
  luaL_checktype(lua, index, LUA_TTABLE);
  route::TokenBucketOptions options;
  options.limit = read_bucket_field(lua, index, "limit");
  options.fill_rate = std::max(read_bucket_field(lua, index, "fillrate"), 1U);
  options.tick = base::Millis(std::max(read_bucket_field(lua, index, "tickrate"), 1U));
  return options;
}

const ConfigValue::Limiter* shared_limiter_at(lua_State* lua, int index) {
  return static_cast<const ConfigValue::Limiter*>(luaL_testudata(lua, index, kSharedLimiterType));
}

const route::RouteChild* WorkerState::child_at(lua_State* lua, int index) {
  if (const NativeHook* native = native_hook_at(lua, index)) {
    return native->child();
  }
  const auto* const box = static_cast<const PoolBox*>(luaL_testudata(lua, index, kPoolType));
  if (box == nullptr) {
    return nullptr;
  }
  // The traits are recorded at each use, because a script may have kept this pool in a global
  // variable since an earlier load.
  staged_traits_.add(
      {.has_pools = box->child.target != &local_, .has_depth_limits = box->has_depth_limits});
  return &box->child;
}

void WorkerState::take_ring_levels(lua_State* lua, int index, int options,
                                   route::RouteChild& child) {
  const auto* const box = static_cast<const PoolBox*>(luaL_testudata(lua, index, kPoolType));
  if (box != nullptr && box->ring != nullptr) {
    child.target = setup_.pools.find_ring(read_ring_levels(lua, options, box->ring->levels));
    if (child.serves_memcache()) {
      child.target = &checked_pools_.try_emplace(child.target, *child.target).first->second;
    }
  } else if (read_ring_levels(lua, options, {}) != ring::LevelOverride()) {
    raise(lua, "read and write are options for handles of a ring only");
  }
}

void WorkerState::push_pool(const ConfigValue::Pool& pool) {
  std::unique_ptr<call::Target> target = setup_.pools.make_pool(pool);
  // A pool that was collected may have had the same address.
  logged_.erase(target.get());
  PoolBox& box = push_userdata<PoolBox>(main(), kPoolType);
  for (const auto& backend : pool->backends) {
    if (backend->logging.is_on) {
      logged_.insert(target.get());
    }
    box.has_depth_limits = box.has_depth_limits || backend->depth_limit != 0;
  }
  box.child.target = target.get();
  box.owned = std::move(target);
  stage_pool();
}

void WorkerState::push_redis_pool(const ConfigValue::RedisPool& pool) {
  PoolBox& box = push_userdata<PoolBox>(main(), kPoolType);
  box.child = {.target = &setup_.pools.find_pool(pool->name), .protocols = route::Protocols::Redis};
  box.redis = pool;
  stage_pool();
}

void WorkerState::push_named_pool(const ConfigValue::Named& pool) {
  PoolBox& box = push_userdata<PoolBox>(main(), kPoolType);
  const bool is_redis =
      pool->kind == NamedPool::Kind::Redis || pool->kind == NamedPool::Kind::RedisRing;
  route::RouteChild& child = box.child;
  child.protocols = is_redis ? route::Protocols::Redis : route::Protocols::Memcache;
  switch (pool->kind) {
    case NamedPool::Kind::Memcached:
    case NamedPool::Kind::Redis:
      child.target = &setup_.pools.find_pool(pool->name);
      break;
    case NamedPool::Kind::MemcachedRing:
    case NamedPool::Kind::RedisRing:
      child.target = setup_.pools.find_ring(pool->levels);
      box.ring = pool;
      break;
    case NamedPool::Kind::Durable:
      child = {.target = &setup_.pools.find_pool(pool->name), .protocols = route::Protocols::Both};
      return;
    case NamedPool::Kind::Store:
    case NamedPool::Kind::Protected:
    case NamedPool::Kind::None:
      child = local_child();
      return;
  }
  if (!is_redis) {
    child.target = &checked_pools_.try_emplace(child.target, *child.target).first->second;
  }
  stage_pool();
}

void WorkerState::push_limiter(const ConfigValue::Limiter& limiter) {
  push_userdata<ConfigValue::Limiter>(main(), kSharedLimiterType, limiter);
}

void define_worker_functions(lua_State* lua, WorkerState& state) {
  define_type(lua, kPoolType, kNoFunctions, kCollected<PoolBox>);
  define_type(lua, kLimiterType, kNoFunctions, kLimiterMeta);
  define_type(lua, kSharedLimiterType, kNoFunctions, kSharedLimiterMeta);
  luaL_setfuncs(lua, kFunctions, 0);
  push_userdata<PoolBox>(lua, kPoolType).child = state.local_child();
  lua_setfield(lua, -2, "internal_handler");
}

void CheckedPool::send(call::Call& call, const memcache::Request& request) {
  const std::string_view error = memcache::find_line_error(request);
  if (error.empty()) [[likely]] {
    pool_.send(call, request);
  } else {
    call::answer(call, error, memcache::ReplyCode::ClientError);
  }
}

}  // namespace kvferry::lua

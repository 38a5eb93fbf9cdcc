#include "lua/native_hook.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "config/cache_needs.h"
#include "core/base/check.h"
#include "lua/generator.h"
#include "lua/stack.h"
#include "lua/worker_state.h"
#include "proxy/pool/mcp/mcp_pool.h"
#include "proxy/route/replicas/replicating_routes.h"
#include "proxy/route/routes_shared.h"

namespace kvferry::lua {

using call::Call;
using call::Flow;
using route::RouteKind;

namespace {

/// Returns whether replies from `pool` may have to be logged, and so must be inspected.
bool is_logged(const pool::McpPool& pool) {
  for (const auto& backend : pool.options().backends) {
    if (backend->logging.is_on) {
      return true;
    }
  }
  return false;
}

}  // namespace

NativeHook::NativeHook(WorkerState& state) : state_(state) {}

NativeHook::~NativeHook() {
  KVF_CHECK(references_ == 0 || route_ == nullptr);
}

void NativeHook::add_child(const route::RouteChild& child, Hookable* hookable) {
  children_.push_back(
      Child{.route = child,
            .hookable = hookable,
            .pool = hookable == nullptr ? dynamic_cast<pool::McpPool*>(child.target) : nullptr});
  children_.back().route.is_route = hookable != nullptr;
}

route::RouteSetup NativeHook::setup() {
  route::RouteSetup setup{.loop = state_.loop(),
                          .calls = state_.calls(),
                          .host = *this,
                          .children = {},
                          .order = &state_.hooks().order()};
  for (const Child& child : children_) {
    setup.children.push_back(child.route);
  }
  return setup;
}

bool NativeHook::build() {
  if (!route::receives_replies(options.spec.kind)) {
    watch_logged_pools();
  }
  route_ = route::make_route(
      options.spec, setup(),
      {.seed = state_.draw_random(),
       .is_redis = options.limits_redis,
       .bucket = options.shared_bucket,
       .near_space = options.near_space,
       .near_stores = state_.near_stores(),
       .clock = state_.clock(),
       .writes = state_.routes() != nullptr ? &state_.routes()->writes : nullptr});
  if (route_ != nullptr) {
    own_ = route::child_of(*route_, options.spec, setup().children, options.limits_redis);
  }
  return route_ != nullptr;
}

/// Puts a route that receives replies in front of each pool whose replies may have to be logged.
void NativeHook::watch_logged_pools() {
  for (Child& child : children_) {
    if (child.pool != nullptr && is_logged(*child.pool)) {
      route::RouteSetup watcher = setup();
      watcher.children = {child.route};
      watchers_.push_back(std::make_unique<route::SplitRoute>(watcher));
      child.route = {.target = watchers_.back().get(), .is_route = true};
      child.pool = nullptr;
    }
  }
}

ForwardTarget NativeHook::forward_target(const memcache::Request& request) {
  const route::RouteChild* selected = route_->select(request.command, request.key);
  const auto child = std::find_if(children_.begin(), children_.end(), [&](const Child& each) {
    return selected != nullptr && each.route.target == selected->target;
  });
  if (child == children_.end()) {
    return {};
  }
  ForwardTarget forward_target;
  if (child->hookable != nullptr) {
    forward_target = child->hookable->forward_target(request);
  } else if (child->pool != nullptr) {
    forward_target = ForwardTarget{.pool = child->pool,
                                   .form = child->pool->options().has_wide_gets.value_or(true)
                                               ? fanout::GetForm::Wide
                                               : fanout::GetForm::Row,
                                   .is_for_all_keys = true};
  }
  forward_target.is_for_all_keys = forward_target.is_for_all_keys && children_.size() == 1;
  return forward_target;
}

void NativeHook::send(Call& call, const memcache::Request& request) {
  state_.stats().active.add(1);
  hold();
  call.outer_sink = std::exchange(call.sink, this);
  route_->send(call, request);
}

void NativeHook::serve(Call& call, const request::RedisCommandOrBlock& ask) {
  state_.stats().active.add(1);
  hold();
  call.outer_sink = std::exchange(call.sink, this);
  ask.send(call, *route_);
}

std::string_view NativeHook::join(const redis::Request& request, call::BlockPlace& place) {
  return route_->join(request, place);
}

Flow NativeHook::on_reply(Call& call, const call::ReplyPart& part) {
  call::ReplySink& sink = *call.outer_sink;
  if (!part.is_last) {
    return sink.on_reply(call, part);
  }
  call.sink = &sink;
  state_.stats().active.sub(1);
  if (call.held_bytes != 0) {
    on_dropped(std::exchange(call.held_bytes, 0));
  }
  const Flow flow = sink.on_reply(call, part);
  let_go();
  return flow;
}

void NativeHook::on_blocked(Call& call) {
  call.outer_sink->on_blocked(call);
}

void NativeHook::acquire() {
  if (acquired_++ == 0) {
    state_.names().add_generators(name_, 1);
    state_.names().add_slots(name_, 0);
    for (const Child& child : children_) {
      if (child.hookable != nullptr) {
        child.hookable->acquire();
      }
    }
  }
  hold();
}

void NativeHook::release() {
  KVF_CHECK(acquired_ != 0);
  if (--acquired_ == 0) {
    state_.names().add_generators(name_, -1);
    for (const Child& child : children_) {
      if (child.hookable != nullptr) {
        child.hookable->release();
      }
    }
  }
  let_go();
}

void NativeHook::hold() {
  if (references_++ == 0) {
    state_.pin(this);
  }
}

void NativeHook::let_go() {
  KVF_CHECK(references_ != 0);
  if (--references_ == 0) {
    state_.unpin(this);
  }
}

void NativeHook::on_logged_reply(const request::RouteReply& reply,
                                 const request::RouteRequest& request, int client_fd) {
  state_.on_reply(reply, &request, client_fd);
}

void NativeHook::count(route::RouteEvent event) {
  const std::uint32_t counter = options.counters[static_cast<std::size_t>(event)];
  const UserCounters* counters = state_.user_counters_now();
  if (counter != 0 && counters != nullptr && counter < counters->size()) {
    state_.count_for_user(counter, 1);
  }
}

void NativeHook::on_lingering() {
  state_.stats().active.add(1);
}

void NativeHook::on_lingered() {
  state_.stats().active.sub(1);
}

void NativeHook::on_kept(std::size_t bytes) {
  state_.stats().buffer_bytes.add(bytes);
}

void NativeHook::on_dropped(std::size_t bytes) {
  state_.stats().buffer_bytes.sub(bytes);
}

namespace {

// The stack indexes of the arguments of route(kind, fields), and of its result.
constexpr int kKindPlace = 1;
constexpr int kFieldsPlace = 2;
constexpr int kHookPlace = 3;

/// Returns the kind that the route library calls `name`.
std::optional<RouteKind> find_route_kind(std::string_view name) {
  constexpr std::pair<std::string_view, RouteKind> kKinds[] = {
      {"allasync", RouteKind::AllAsync},
      {"allfastest", RouteKind::AllFastest},
      {"allsync", RouteKind::AllSync},
      {"bridge", RouteKind::Bridge},
      {"coalesce", RouteKind::Coalesce},
      {"direct", RouteKind::Direct},
      {"failover", RouteKind::Failover},
      {"nearcache", RouteKind::NearCache},
      {"null", RouteKind::Null},
      {"random", RouteKind::Random},
      {"ratelim", RouteKind::RateLimit},
      {"readwrite", RouteKind::ReadWrite},
      {"split", RouteKind::Split},
      {"ttl", RouteKind::Ttl},
      {"zfailover", RouteKind::ZoneFailover},
  };
  for (const auto& [word, kind] : kKinds) {
    if (word == name) {
      return kind;
    }
  }
  return std::nullopt;
}

NativeHook& push_hook(lua_State* lua, WorkerState& state) {
  void* memory = lua_newuserdatauv(lua, sizeof(NativeHook), 1);
  lua_newtable(lua);
  lua_setiuservalue(lua, -2, 1);
  auto* hook = std::construct_at(static_cast<NativeHook*>(memory), state);
  luaL_setmetatable(lua, kNativeHookType);
  state.register_object(lua, hook);
  return *hook;
}

/// Takes the child at the top of the stack, and pops it.
void take_child(lua_State* lua, NativeHook& hook, WorkerState& state) {
  Hookable* hookable = native_hook_at(lua, -1);
  const route::RouteChild* const found = state.child_at(lua, -1);
  route::RouteChild child = found == nullptr ? route::RouteChild{} : *found;
  if (Generator* generator = generator_at(lua, -1)) {
    if (!generator->is_ready() || generator->is_closed()) {
      raise(lua, "a function generator that is a child of a route must be ready");
    }
    child = generator->as_child();
    hookable = generator;
  } else if (found == nullptr) {
    raise(lua, "a child of a route must be a pool, a route, or a function generator");
  }
  lua_getiuservalue(lua, kHookPlace, 1);
  lua_insert(lua, -2);
  lua_rawseti(lua, -2, static_cast<lua_Integer>(hook.child_count()) + 1);
  lua_pop(lua, 1);
  hook.add_child(child, hookable);
}

bool read_flag(lua_State* lua, const char* name) {
  lua_getfield(lua, kFieldsPlace, name);
  const bool is_set = lua_toboolean(lua, -1) != 0;
  lua_pop(lua, 1);
  return is_set;
}

std::uint32_t read_count(lua_State* lua, const char* name) {
  lua_getfield(lua, kFieldsPlace, name);
  const lua_Integer count = lua_tointeger(lua, -1);
  lua_pop(lua, 1);
  return count < 0 || count > std::numeric_limits<std::int32_t>::max()
             ? 0
             : static_cast<std::uint32_t>(count);
}

/// Returns the size in the field `name`. The route library has already checked its bounds.
std::uint64_t read_bytes(lua_State* lua, const char* name) {
  lua_getfield(lua, kFieldsPlace, name);
  const lua_Integer bytes = lua_tointeger(lua, -1);
  lua_pop(lua, 1);
  return bytes < 0 ? 0 : static_cast<std::uint64_t>(bytes);
}

void read_texts(lua_State* lua, NativeHook& hook) {
  if (lua_getfield(lua, kFieldsPlace, "label") == LUA_TSTRING) {
    hook.set_name(text_at(lua, -1).substr(0, kGeneratorNameBytesMax));
  }
  if (lua_getfield(lua, kFieldsPlace, "ttl") != LUA_TNIL) {
    hook.options.spec.ttl_text.assign(check_text(lua, -1));
  }
  if (lua_getfield(lua, kFieldsPlace, "wait") != LUA_TNIL) {
    constexpr lua_Number kWaitMax = 86400.0 * 365;
    const lua_Number seconds = std::min(std::max(luaL_checknumber(lua, -1), 0.0), kWaitMax);
    hook.options.spec.wait = base::Micros(static_cast<std::int64_t>(seconds * 1e6));
  }
  lua_pop(lua, 3);
}

void read_counters(lua_State* lua, NativeHook& hook) {
  using route::RouteEvent;
  constexpr std::pair<RouteEvent, const char*> kFields[] = {
      {RouteEvent::Repeat, "counter"},      {RouteEvent::Refused, "counter"},
      {RouteEvent::Hit, "hit_counter"},     {RouteEvent::Miss, "miss_counter"},
      {RouteEvent::Joined, "join_counter"},
  };
  for (const auto& [event, name] : kFields) {
    hook.options.counters[static_cast<std::size_t>(event)] = read_count(lua, name);
  }
}

void read_near(lua_State* lua, NativeHook& hook) {
  hook.options.spec.near.ttl = base::Millis(read_count(lua, "ttl_ms"));
  hook.options.spec.near.value_bytes_max = read_count(lua, "max_value");
  hook.options.near_space = {.owner = local::SpaceOwner::Lua, .number = read_count(lua, "space")};
  hook.options.spec.near.memory_bytes = read_bytes(lua, "memory");
}

void read_bucket(lua_State* lua, NativeHook& hook) {
  if (lua_getfield(lua, kFieldsPlace, "bucket") == LUA_TTABLE) {
    hook.options.spec.rate_limit.bucket = read_bucket_options(lua, lua_gettop(lua));
  } else if (const ConfigValue::Limiter* limiter = shared_limiter_at(lua, -1)) {
    hook.options.shared_bucket = *limiter;
  }
  lua_pop(lua, 1);
}

/// Whether the field "flags" of the table at `index` asks to keep the flags of items. Raises an
/// error unless it is "drop", "prefix" or absent.
bool read_flag_policy(lua_State* lua, int index) {
  bool keeps_flags = false;
  if (lua_getfield(lua, index, "flags") != LUA_TNIL) {
    const std::string_view word = check_text(lua, -1);
    if (word != "drop" && word != "prefix") {
      raise(lua, R"(mcp.bridge: flags must be "drop" or "prefix")");
    }
    keeps_flags = word == "prefix";
  }
  lua_pop(lua, 1);
  return keeps_flags;
}

void read_options(lua_State* lua, NativeHook& hook) {
  read_texts(lua, hook);
  read_bucket(lua, hook);
  route::RouteSpec& spec = hook.options.spec;
  spec.goes_on_after_miss = read_flag(lua, "miss");
  spec.failover.shuffles = read_flag(lua, "shuffle");
  spec.rate_limit.fails_until_limit = read_flag(lua, "fail_until_limit");
  spec.failover.tries_max = read_count(lua, "failover_count");
  spec.failover.fixed_children = read_count(lua, "fixed_children");
  if (const std::uint32_t percent = read_count(lua, "percent"); percent != 0) {
    spec.split.percent = percent;
  }
  spec.ttl_mode = read_flag(lua, "is_limit") ? route::TtlMode::Max : route::TtlMode::Strict;
  hook.options.limits_redis = read_flag(lua, "is_redis");
  spec.split.writes_only = read_flag(lua, "writes_only");
  read_counters(lua, hook);
  read_near(lua, hook);
  spec.keeps_flags = read_flag_policy(lua, kFieldsPlace);
}

/// Implements native.route(kind, fields).
int new_native_route(lua_State* lua) {
  const std::optional<RouteKind> kind = find_route_kind(check_text(lua, kKindPlace));
  luaL_checktype(lua, kFieldsPlace, LUA_TTABLE);
  lua_settop(lua, kFieldsPlace);
  auto& state = Vm::owner_of<WorkerState>(lua);
  NativeHook& hook = push_hook(lua, state);
  if (lua_getfield(lua, kFieldsPlace, "children") == LUA_TTABLE) {
    const auto count = static_cast<lua_Integer>(lua_rawlen(lua, -1));
    for (lua_Integer i = 1; i <= count; ++i) {
      lua_rawgeti(lua, -1, i);
      take_child(lua, hook, state);
    }
  }
  lua_settop(lua, kHookPlace);
  read_options(lua, hook);
  if (kind != RouteKind::Null && hook.child_count() == 0) {
    return raise_format(lua, "a route of kind %s needs children", lua_tostring(lua, kKindPlace));
  }
  // An unknown kind becomes Pool, which build() refuses.
  hook.options.spec.kind = kind.value_or(RouteKind::Pool);
  if (!hook.build()) {
    return raise_format(lua, "there is no route of kind %s", lua_tostring(lua, kKindPlace));
  }
  return 1;
}

/// Implements mcp.bridge(pool [, {flags = ...}]).
int make_bridge(lua_State* lua) {
  lua_settop(lua, kFieldsPlace);
  if (lua_isnil(lua, kFieldsPlace) != 0) {
    lua_newtable(lua);
    lua_replace(lua, kFieldsPlace);
  }
  luaL_checktype(lua, kFieldsPlace, LUA_TTABLE);
  auto& state = Vm::owner_of<WorkerState>(lua);
  NativeHook& hook = push_hook(lua, state);
  hook.options.spec.kind = RouteKind::Bridge;
  hook.options.spec.keeps_flags = read_flag_policy(lua, kFieldsPlace);
  hook.set_name("bridge");
  lua_pushvalue(lua, 1);
  take_child(lua, hook, state);
  hook.build();
  return 1;
}

/// Implements the route library's warning_of(kind, child_count).
int find_route_warning(lua_State* lua) {
  const std::optional<RouteKind> kind = find_route_kind(check_text(lua, 1));
  const auto child_count = static_cast<std::size_t>(luaL_checkinteger(lua, 2));
  const std::string_view warning =
      kind ? route::route_warning(*kind, child_count, route::RouteLanguage::Lua) : "";
  if (warning.empty()) {
    return 0;
  }
  push_text(lua, warning);
  return 1;
}

/// Implements the route library's cache_need_of(kind, same_data).
int find_data_refusal(lua_State* lua) {
  const config::CacheNeed* need = nullptr;
  if (const std::optional<RouteKind> kind = find_route_kind(check_text(lua, 1))) {
    route::RouteSpec spec;
    spec.kind = *kind;
    spec.failover.has_same_data = lua_toboolean(lua, 2) != 0;
    need = config::find_cache_need({.route = &spec, .is_redis = true});
  }
  if (need == nullptr) {
    return 0;
  }
  push_text(lua, need->harm);
  push_text(lua, need->for_data);
  return 2;
}

}  // namespace

NativeHook* native_hook_at(lua_State* lua, int index) {
  return static_cast<NativeHook*>(luaL_testudata(lua, index, kNativeHookType));
}

void define_native_routes(lua_State* lua) {
  define_type(lua, kNativeHookType, kNoFunctions, kCollected<NativeHook>);
  lua_pushcfunction(lua, &make_bridge);
  lua_setfield(lua, -2, "bridge");
}

void push_native_functions(lua_State* lua) {
  lua_newtable(lua);
  lua_pushcfunction(lua, &new_native_route);
  lua_setfield(lua, -2, "route");
}

void push_route_checks(lua_State* lua) {
  lua_pushcfunction(lua, &find_route_warning);
  lua_pushcfunction(lua, &find_data_refusal);
}

}  // namespace kvferry::lua

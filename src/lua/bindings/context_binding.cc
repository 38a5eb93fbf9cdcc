// The methods of rctx.
#include <array>
#include <cmath>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <utility>

#include "lua/generator.h"
#include "lua/script_slot.h"
#include "lua/stack.h"
#include "lua/worker_state.h"

namespace kvferry::lua {

using request::ResultClass;
using request::RouteRequest;
using route::WaitMode;
using Waiting = ScriptSlot::Waiting;

namespace {

/// One list may name at most this many handles.
constexpr std::size_t kListMax = 1024;
/// A longer wait is shortened to this.
constexpr double kWaitSecondsMax = 86400.0 * 365;

ScriptSlot& check_slot(lua_State* lua) {
  ScriptSlot* const running = Vm::owner_of<WorkerState>(lua).running_slot();
  if (running != nullptr && running->is_context(lua_touserdata(lua, 1))) [[likely]] {
    return *running;
  }
  auto* slot = *static_cast<ScriptSlot**>(luaL_checkudata(lua, 1, kContextType));
  if (slot == nullptr) {
    raise(lua, "rctx belongs to a function that was replaced");
  }
  return *slot;
}

/// Returns the handle at `index`, or raises `error` if it is invalid.
std::uint32_t check_handle(lua_State* lua, const ScriptSlot& slot, int index, const char* error) {
  int is_number = 0;
  const lua_Integer handle = lua_tointegerx(lua, index, &is_number);
  // A context's last handle is reserved for mcp.internal.
  if (is_number == 0 || handle < 0 || handle >= slot.local_handle()) {
    raise(lua, error);
  }
  return static_cast<std::uint32_t>(handle);
}

RouteRequest& check_sendable(lua_State* lua, ScriptSlot& slot) {
  RouteRequest& request = slot.take_request_argument(lua);
  if (const request::RouteCommand* const command = request.redis()) {
    if (command->is_empty()) {
      raise(lua, "cannot queue a request without a command");
    }
  } else if (!memcache::has_key(request.command())) {
    raise(lua, "cannot queue requests without a key");
  }
  return request;
}

/// Whether `request` is a transaction or a blocking command. Running those on two backends does
/// more than repeat a write: each may remove a different element, for example.
bool runs_once(const RouteRequest* request) {
  const request::RouteCommand* const command = request == nullptr ? nullptr : request->redis();
  return command != nullptr &&
         (command->is_block() || command->command().routing == redis::Routing::Blocked);
}

/// Raises an error if such a request would go to a second handle. Mirrors do not count.
void check_once(lua_State* lua, ScriptSlot& slot, const RouteRequest& request,
                std::uint32_t handle) {
  const std::vector<HandleTarget>& handles = slot.generator().handles();
  if (!runs_once(&request) || handles[handle].is_mirror) [[likely]] {
    return;
  }
  for (std::uint32_t i = 0; i < handles.size(); ++i) {
    if (i != handle && !handles[i].is_mirror && slot.context().is_used(i) &&
        runs_once(slot.context().request_of(i))) {
      raise(lua,
            "enqueue: transactions and blocking commands go to one handle; others need "
            "{ mirror = true } in new_handle");
    }
  }
}

/// Returns the optional timeout at `index`.
std::optional<base::Micros> check_timeout(lua_State* lua, int index) {
  if (lua_isnoneornil(lua, index)) {
    return std::nullopt;
  }
  int is_number = 0;
  const lua_Number seconds = lua_tonumberx(lua, index, &is_number);
  if (is_number == 0 || std::isnan(seconds)) {
    raise(lua, "timeout argument to wait or sleep must be a number");
  }
  const double bounded = std::min(std::max(seconds, 0.0), kWaitSecondsMax);
  return base::Micros(static_cast<std::int64_t>(bounded * 1e6));
}

/// Raises an error unless the caller may wait. Only the request's own coroutine may, because in one
/// that the script created, the yield would return to the script.
void check_can_wait(lua_State* lua, ScriptSlot& slot, const char* error) {
  if (slot.context().is_waiting()) {
    raise(lua, error);
  }
  if (!slot.is_running_on(lua)) {
    if (lua_isyieldable(lua) == 0) {
      raise(lua, "attempt to yield from outside a coroutine");
    }
    raise(lua, "wait: must be called from the route function's own coroutine");
  }
  if (lua_isyieldable(lua) == 0) {
    raise(lua, "attempt to yield across a C-call boundary");
  }
}

void check_can_enqueue(lua_State* lua, ScriptSlot& slot) {
  if (slot.context().is_waiting()) {
    raise(lua, "enqueue: cannot enqueue new requests while in a wait");
  }
}

int enqueue(lua_State* lua) {
  ScriptSlot& slot = check_slot(lua);
  RouteRequest& request = check_sendable(lua, slot);
  check_can_enqueue(lua, slot);
  if (lua_isnumber(lua, 3) != 0) {
    const std::uint32_t handle =
        check_handle(lua, slot, 3, "attempted to enqueue an invalid handle");
    check_once(lua, slot, request, handle);
    slot.enqueue(lua, handle, request);
    return 0;
  }
  if (lua_istable(lua, 3) == 0) {
    return raise(lua, "must pass a handle or a table to queue");
  }
  const auto count = static_cast<lua_Integer>(lua_rawlen(lua, 3));
  for (lua_Integer i = 1; i <= count; ++i) {
    if (lua_rawgeti(lua, 3, i) != LUA_TNUMBER) {
      return raise(lua, "invalid handle passed to queue via array table");
    }
    const std::uint32_t handle =
        check_handle(lua, slot, -1, "attempted to enqueue an invalid handle");
    lua_pop(lua, 1);
    check_once(lua, slot, request, handle);
    slot.enqueue(lua, handle, request);
  }
  return 0;
}

/// Starts one of the context's waits, which may run sub-functions and callbacks. Returns true if it
/// is already over. Otherwise the caller must yield, and `waiting` decides what resumes it.
template <typename Start, typename... Arguments>
bool wait(ScriptSlot& slot, Waiting waiting, Start start, Arguments&&... arguments) {
  const Vm::Pause pause(slot.state().vm());
  slot.keep_arrival();
  const bool is_over = (slot.context().*start)(std::forward<Arguments>(arguments)...);
  slot.set_waiting(is_over ? Waiting::None : waiting);
  return is_over;
}

/// Sends the queued requests, and waits for `handle`. The script receives the result at once, or
/// when its coroutine is resumed.
int wait_on_handle(lua_State* lua, ScriptSlot& slot, std::uint32_t handle,
                   std::optional<base::Micros> timeout) {
  if (!wait(slot, Waiting::Handle, &route::Context::wait_for, handle, timeout)) {
    return lua_yield(lua, 0);
  }
  slot.push_result(lua, slot.context().ended_by());
  return 1;
}

int enqueue_and_wait(lua_State* lua) {
  ScriptSlot& slot = check_slot(lua);
  RouteRequest& request = check_sendable(lua, slot);
  check_can_enqueue(lua, slot);
  if (lua_isnumber(lua, 3) == 0) {
    return raise(lua, "invalid handle passed to enqueue_and_wait");
  }
  const std::uint32_t handle = check_handle(lua, slot, 3, "attempted to enqueue an invalid handle");
  const std::optional<base::Micros> timeout = check_timeout(lua, 4);
  check_can_wait(lua, slot, "wait: cannot call while already in wait mode");
  check_once(lua, slot, request, handle);
  if (lua_gettop(lua) == 3 && !runs_once(&request) && slot.passes_on(lua, handle, request)) {
    return 0;
  }
  slot.enqueue(lua, handle, request);
  return wait_on_handle(lua, slot, handle, timeout);
}

int wait_handle(lua_State* lua) {
  ScriptSlot& slot = check_slot(lua);
  const std::uint32_t handle = check_handle(lua, slot, 2, "invalid handle passed to wait_handle");
  const std::optional<base::Micros> timeout = check_timeout(lua, 3);
  check_can_wait(lua, slot, "wait: cannot call while already in wait mode");
  if (!slot.context().is_used(handle)) {
    return raise(lua, "wait_handle called on unqueued handle");
  }
  return wait_on_handle(lua, slot, handle, timeout);
}

int wait_cond(lua_State* lua) {
  ScriptSlot& slot = check_slot(lua);
  if (lua_gettop(lua) < 2) {
    return raise(lua, "must pass at least count to wait_cond");
  }
  int is_number = 0;
  const lua_Integer count = lua_tointegerx(lua, 2, &is_number);
  if (is_number == 0 || count < 0) {
    return raise(lua, "wait count for wait_cond must be a positive integer");
  }
  lua_Integer mode = static_cast<lua_Integer>(WaitMode::Any);
  if (!lua_isnoneornil(lua, 3)) {
    mode = lua_tointegerx(lua, 3, &is_number);
    if (is_number == 0 || mode < static_cast<lua_Integer>(WaitMode::Any) ||
        mode > static_cast<lua_Integer>(WaitMode::FastGood)) {
      return raise(lua, "invalid mode sent to wait_cond");
    }
  }
  const std::optional<base::Micros> timeout = check_timeout(lua, 4);
  check_can_wait(lua, slot, "wait_cond: cannot call while already in wait mode");
  const auto wanted = static_cast<std::uint32_t>(std::min<lua_Integer>(count, UINT32_MAX));
  if (wait(slot, Waiting::Count, &route::Context::wait_until, wanted, static_cast<WaitMode>(mode),
           timeout)) {
    lua_pushinteger(lua, slot.context().done());
    return 1;
  }
  return lua_yield(lua, 0);
}

int sleep(lua_State* lua) {
  ScriptSlot& slot = check_slot(lua);
  const std::optional<base::Micros> duration = check_timeout(lua, 2);
  if (!duration) {
    return raise(lua, "timeout argument to wait or sleep must be a number");
  }
  check_can_wait(lua, slot, "sleep: cannot call while already in wait mode");
  wait(slot, Waiting::Sleep, &route::Context::sleep, *duration);
  return lua_yield(lua, 0);
}

constexpr const char* kBadResultHandle = "invalid queue handle passed to :good/:ok:/:any";

int push_if(lua_State* lua, bool (*is_wanted)(ResultClass)) {
  ScriptSlot& slot = check_slot(lua);
  const std::uint32_t handle = check_handle(lua, slot, 2, kBadResultHandle);
  if (is_wanted(slot.context().class_of(handle))) {
    slot.push_result(lua, handle);
  } else {
    lua_pushnil(lua);
  }
  return 1;
}

int res_good(lua_State* lua) {
  return push_if(lua, [](ResultClass found) { return found == ResultClass::Good; });
}

int res_ok(lua_State* lua) {
  return push_if(lua, [](ResultClass found) {
    return found == ResultClass::Good || found == ResultClass::Ok;
  });
}

int res_any(lua_State* lua) {
  return push_if(lua, [](ResultClass found) { return found != ResultClass::None; });
}

int push_with_class(lua_State* lua, ScriptSlot& slot, std::optional<std::uint32_t> handle) {
  if (!handle || slot.context().class_of(*handle) == ResultClass::None) {
    lua_pushnil(lua);
    lua_pushnil(lua);
    return 2;
  }
  slot.push_result(lua, *handle);
  lua_pushinteger(lua, static_cast<lua_Integer>(slot.context().class_of(*handle)));
  return 2;
}

int result(lua_State* lua) {
  ScriptSlot& slot = check_slot(lua);
  return push_with_class(lua, slot, check_handle(lua, slot, 2, kBadResultHandle));
}

/// Reads the list of handles in argument 2, and raises an error for any other value.
std::span<const std::uint32_t> check_list(lua_State* lua, const ScriptSlot& slot,
                                          std::array<std::uint32_t, kListMax>& handles,
                                          const char* not_a_table, const char* bad_handle) {
  if (lua_istable(lua, 2) == 0) {
    raise(lua, not_a_table);
  }
  const std::size_t count = lua_rawlen(lua, 2);
  if (count > handles.size()) {
    raise(lua, bad_handle);
  }
  for (std::size_t i = 0; i < count; ++i) {
    lua_rawgeti(lua, 2, static_cast<lua_Integer>(i) + 1);
    handles[i] = check_handle(lua, slot, -1, bad_handle);
    lua_pop(lua, 1);
  }
  return std::span<const std::uint32_t>(handles).first(count);
}

int best_result(lua_State* lua) {
  ScriptSlot& slot = check_slot(lua);
  std::array<std::uint32_t, kListMax> handles;  // NOLINT(cppcoreguidelines-pro-type-member-init):
                                                // read as far as it is written.
  const auto list = check_list(lua, slot, handles, "must pass a table to :best_result",
                               "invalid queue handle passed to best_result");
  return push_with_class(lua, slot, slot.context().best_of(list));
}

int worst_result(lua_State* lua) {
  ScriptSlot& slot = check_slot(lua);
  std::array<std::uint32_t, kListMax> handles;  // NOLINT(cppcoreguidelines-pro-type-member-init):
                                                // read as far as it is written.
  const auto list = check_list(lua, slot, handles, "must pass a table to :worst_result",
                               "invalid queue handle passed to worst_result");
  return push_with_class(lua, slot, slot.context().worst_of(list));
}

int handle_set_cb(lua_State* lua) {
  ScriptSlot& slot = check_slot(lua);
  const std::uint32_t handle = check_handle(lua, slot, 2, "invalid handle passed to queue_set_cb");
  luaL_checktype(lua, 3, LUA_TFUNCTION);
  lua_settop(lua, 3);
  slot.set_callback(lua, handle);
  return 0;
}

int request_new(lua_State* lua) {
  if (!check_slot(lua).push_new_request(lua)) {
    return raise(lua, "rctx request new: object count limit reached");
  }
  return 1;
}

int response_new(lua_State* lua) {
  if (!check_slot(lua).push_new_reply(lua)) {
    return raise(lua, "rctx request new: object count limit reached");
  }
  return 1;
}

int cfd(lua_State* lua) {
  ScriptSlot& slot = check_slot(lua);
  lua_pushinteger(lua, slot.is_sub_function() ? 0 : slot.context().client_fd());
  return 1;
}

int tls_peer_cn(lua_State* lua) {
  const int fd = check_slot(lua).context().client_fd();
  const std::string_view name = Vm::owner_of<WorkerState>(lua).loop().tls_peer_name(fd);
  if (name.empty()) {
    lua_pushnil(lua);
  } else {
    lua_pushlstring(lua, name.data(), name.size());
  }
  return 1;
}

// These methods describe a Redis client. memcached clients have no such state.

int database(lua_State* lua) {
  lua_pushinteger(lua, check_slot(lua).context().session().database);
  return 1;
}

int version(lua_State* lua) {
  lua_pushinteger(lua, static_cast<lua_Integer>(check_slot(lua).context().session().version));
  return 1;
}

int push_client_text(lua_State* lua, RedisClients::Text which) {
  const std::uint64_t id = check_slot(lua).context().session().client_id;
  WorkerState& state = Vm::owner_of<WorkerState>(lua);
  std::string& text = state.redis_scratch().two;
  text.clear();
  if (id == 0 || state.redis_clients() == nullptr ||
      !state.redis_clients()->find_text(id, which, text)) {
    lua_pushnil(lua);
  } else {
    push_text(lua, text);
  }
  return 1;
}

int user(lua_State* lua) {
  return push_client_text(lua, RedisClients::Text::User);
}

int client_name(lua_State* lua) {
  return push_client_text(lua, RedisClients::Text::Name);
}

constexpr luaL_Reg kContextMethods[] = {{"db", &database},
                                        {"resp", &version},
                                        {"user", &user},
                                        {"client_name", &client_name},
                                        {"enqueue", &enqueue},
                                        {"enqueue_and_wait", &enqueue_and_wait},
                                        {"wait_handle", &wait_handle},
                                        {"wait_cond", &wait_cond},
                                        {"sleep", &sleep},
                                        {"res_good", &res_good},
                                        {"res_ok", &res_ok},
                                        {"res_any", &res_any},
                                        {"result", &result},
                                        {"best_result", &best_result},
                                        {"worst_result", &worst_result},
                                        {"handle_set_cb", &handle_set_cb},
                                        {"request_new", &request_new},
                                        {"response_new", &response_new},
                                        {"cfd", &cfd},
                                        {"tls_peer_cn", &tls_peer_cn},
                                        {nullptr, nullptr}};

// A script can get its slot's coroutine from coroutine.running(). Resuming or closing that would
// corrupt the slot's stack, so these replacements remember it and refuse. Their first upvalue is
// Lua's own function, and the second is a weak set of such coroutines.

int call_original(lua_State* lua) {
  return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}

int note_running(lua_State* lua) {
  if (lua == Vm::owner_of<WorkerState>(lua).current()) {
    lua_pushthread(lua);
    lua_pushboolean(lua, 1);
    lua_rawset(lua, lua_upvalueindex(2));
  }
  return call_original(lua);
}

int refuse_slots(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTHREAD);
  lua_pushvalue(lua, 1);
  if (lua_rawget(lua, lua_upvalueindex(2)) != LUA_TNIL) {
    return raise(lua, "a script cannot resume or close the coroutine of a route function");
  }
  lua_pop(lua, 1);
  return call_original(lua);
}

void protect_slot_coroutines(lua_State* lua) {
  constexpr luaL_Reg kReplacements[] = {
      {"running", &note_running}, {"resume", &refuse_slots}, {"close", &refuse_slots}};
  lua_getglobal(lua, LUA_COLIBNAME);
  push_weak_table(lua, "k");
  for (const luaL_Reg& replacement : kReplacements) {
    lua_getfield(lua, -2, replacement.name);
    lua_pushvalue(lua, -2);
    lua_pushcclosure(lua, replacement.func, 2);
    lua_setfield(lua, -3, replacement.name);
  }
  lua_pop(lua, 2);
}

}  // namespace

int run_local(lua_State* lua) {
  RouteRequest& request = check_request_to_send(lua, 1);
  const WorkerState& state = Vm::owner_of<WorkerState>(lua);
  ScriptSlot* slot = state.running_slot();
  if (slot == nullptr) {
    return raise(lua, "mcp.internal must be called from a route function");
  }
  if (slot->is_sub_function()) {
    return raise(lua, "cannot run mcp.internal from a sub request");
  }
  check_can_wait(lua, *slot, "wait: cannot call while already in wait mode");
  if (!request.is_redis() && !can_run_locally(request.command())) {
    push_box<request::RouteReply>(lua);
    const auto edit = edit_reply(lua, -1);
    edit.object.assign("SERVER_ERROR bad request\r\n", {});
    return edit.done(lua, 1);
  }
  if (!wait(*slot, Waiting::Local, &route::Context::wait_alone, slot->local_handle(),
            std::ref(request))) {
    return lua_yield(lua, 0);
  }
  {
    const Vm::Pause pause(slot->state().vm());  // An error would leave the handle in use.
    slot->push_local_result(lua);
  }
  return 1;
}

void define_context(lua_State* lua) {
  define_type(lua, kContextType, kContextMethods, kNoFunctions);
  protect_slot_coroutines(lua);
}

}  // namespace kvferry::lua

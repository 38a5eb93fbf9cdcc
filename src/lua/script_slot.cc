// Creates and destroys a slot's Lua objects, and exposes the slot to scripts.
#include "lua/script_slot.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "core/base/prefetch.h"
#include "lua/generator.h"
#include "lua/worker_state.h"

namespace kvferry::lua {

using call::Call;
using memcache::ReplyCode;
using request::RouteReply;
using request::RouteRequest;

namespace {

// The user values of a context's userdata keep these objects alive. Each handle has a callback and
// an enqueued request, and the objects of request_new() and response_new() follow.
constexpr int kThreadValue = 1;
constexpr int kFunctionValue = 2;
constexpr int callback_value(std::uint32_t handle) {
  return kFunctionValue + 1 + 2 * static_cast<int>(handle);
}
constexpr int request_value(std::uint32_t handle) {
  return callback_value(handle) + 1;
}
constexpr int made_value(std::uint32_t handles, std::size_t number) {
  return callback_value(handles) + static_cast<int>(number);
}

/// This much of a coroutine, its stack and its request is prefetched before a reply resumes it.
constexpr std::size_t kThreadBytesFetched = 4 * base::kCacheLineBytes;
constexpr std::size_t kStackBytesFetched = 4 * base::kCacheLineBytes;
constexpr std::size_t kRequestBytesFetched = 3 * base::kCacheLineBytes;

std::vector<route::RouteChild> targets_of(const Generator& generator,
                                          const std::vector<std::unique_ptr<ScriptSlot>>& children,
                                          WorkerState& state) {
  std::vector<route::RouteChild> targets;
  targets.reserve(generator.handles().size());
  for (std::size_t i = 0; i < generator.handles().size(); ++i) {
    targets.push_back(
        children[i] == nullptr
            ? generator.handles()[i].child
            : route::RouteChild{.target = children[i].get(), .protocols = route::Protocols::Both});
  }
  targets.push_back(state.local_child());  // For mcp.internal.
  return targets;
}

}  // namespace

ScriptSlot::ScriptSlot(Generator& generator, std::vector<std::unique_ptr<ScriptSlot>> children)
    : context_(generator.state().loop(), generator.state().calls(), *this,
               targets_of(generator, children, generator.state())),
      state_(generator.state()),
      generator_(generator),
      name_(generator.name()),
      has_callback_(context_.handle_count(), false),
      children_(std::move(children)) {
  for (const auto& child : children_) {
    if (child != nullptr) {
      child->parent_ = this;
      has_children_ = true;
    }
  }
  state_.names().add_slots(name_, 1);
}

ScriptSlot::~ScriptSlot() {
  KVF_CHECK(!is_busy_);
  state_.names().add_slots(name_, -1);
  state_.note_garbage();
  if (thread_ == nullptr) {
    return;
  }
  // Detach the context, because a script may keep it longer than the slot lives.
  if (!ticket_.is_foreign()) {
    state_.tickets().withdraw(ticket_);
  }
  lua_State* lua = state_.main();
  *context_box_ = nullptr;
  state_.push_object(lua, &generator_);
  if (lua_isnil(lua, -1) == 0) {
    lua_getiuservalue(lua, -1, 1);
    lua_pushnil(lua);
    lua_rawsetp(lua, -2, this);
    lua_pop(lua, 1);
  }
  lua_pop(lua, 1);
}

bool ScriptSlot::build(lua_State* lua) {
  const Vm::Run run(state_.vm(), lua, Vm::Run::Kind::Load);
  lua_pushcfunction(lua, &ScriptSlot::build_protected);
  lua_pushlightuserdata(lua, this);
  return lua_pcall(lua, 1, 0, 0) == LUA_OK;
}

int ScriptSlot::build_protected(lua_State* lua) {
  auto& slot = *static_cast<ScriptSlot*>(lua_touserdata(lua, 1));
  slot.make_context(lua);
  const int context = lua_gettop(lua);
  slot.generator_.push_anchors(lua);
  lua_getfield(lua, -1, "f");
  lua_pushvalue(lua, context);
  lua_getfield(lua, -3, "a");
  lua_call(lua, 2, 1);
  if (lua_isfunction(lua, -1) == 0) {
    return raise(lua, "function generator didn't return a function");
  }
  slot.read_route_function(lua);
  lua_setiuservalue(lua, context, kFunctionValue);
  slot.prepare_thread();
  return 0;
}

/// Reads the function at the top of the stack.
void ScriptSlot::read_route_function(lua_State* lua) {
  FunctionDump function = read_function(lua, -1);
  plain_kind_ = state_.shapes().recognise(function);
  tail_call_lines_ = std::move(function.tail_call_lines);
}

/// Creates this slot's userdata and its coroutine, anchors it in the generator, and pushes it.
void ScriptSlot::make_context(lua_State* lua) {
  const int values = made_value(local_handle(), generator_.objects_max()) - 1;
  auto* box = static_cast<ScriptSlot**>(lua_newuserdatauv(lua, sizeof(ScriptSlot*), values));
  *box = this;
  luaL_setmetatable(lua, kContextType);
  lua_State* thread = make_thread(lua);
  generator_.push_anchors(lua);
  lua_pushvalue(lua, -2);
  lua_rawsetp(lua, -2, this);
  lua_pop(lua, 1);
  // From here on the destructor has something to undo.
  thread_ = thread;
  context_box_ = box;
  const std::optional<Ticket> ticket = state_.tickets().issue(*this);
  if (!ticket) {
    raise(lua, "too many function slots");
  }
  ticket_ = *ticket;
}

/// Creates a coroutine for the context at the top of the stack, which keeps it alive.
lua_State* ScriptSlot::make_thread(lua_State* lua) {
  lua_State* thread = lua_newthread(lua);
  stack_ = state_.vm().heap().last_block();
  // A new coroutine would inherit the counting hook of the current run.
  lua_sethook(thread, nullptr, 0, 0);
  lua_setiuservalue(lua, -2, kThreadValue);
  lua_pushvalue(lua, -1);
  lua_xmove(lua, thread, 1);
  return thread;
}

/// Leaves only the rctx at index 1 of the coroutine's stack, and the route function at index 2.
/// Both stay there for all requests.
void ScriptSlot::prepare_thread() {
  lua_settop(thread_, kContextPlace);
  lua_getiuservalue(thread_, kContextPlace, kFunctionValue);
  function_ = lua_topointer(thread_, kFunctionPlace);
}

void ScriptSlot::prefetch() const {
  base::prefetch(thread_, kThreadBytesFetched);
  base::prefetch(stack_, kStackBytesFetched);
  base::prefetch(function_);
  base::prefetch(&own_request_, kRequestBytesFetched);
  if (has_made_objects_) {
    for (const RequestBox* const box : made_requests_) {
      base::prefetch(box, sizeof(RequestBox));
    }
    for (const ReplyBox* const box : made_replies_) {
      base::prefetch(box, sizeof(ReplyBox));
    }
  }
}

ScriptSlot::Plain ScriptSlot::plain() const {
  if (plain_kind_ != PlainKind::Forward) {
    return Plain{.kind = plain_kind_};
  }
  // Lua orders upvalues by their first use: rctx, then the handle.
  lua_getupvalue(thread_, kFunctionPlace, 1);
  lua_getupvalue(thread_, kFunctionPlace, 2);
  Plain found;
  int is_number = 0;
  const lua_Integer handle = lua_tointegerx(thread_, -1, &is_number);
  if (is_context(lua_touserdata(thread_, -2)) && is_number != 0 && handle >= 0 &&
      handle < local_handle() && !has_callback_[static_cast<std::size_t>(handle)]) {
    found = Plain{.kind = PlainKind::Forward, .handle = static_cast<std::uint32_t>(handle)};
  }
  lua_pop(thread_, 2);
  return found;
}

void ScriptSlot::answer_text(Call& call) {
  // The function only returns a constant, so calling it is a cheap way to get that string.
  lua_pushvalue(thread_, kFunctionPlace);
  lua_call(thread_, 0, 1);
  const std::string_view text = text_at(thread_, -1);
  call.sink->on_reply(call, call::ReplyPart{.bytes = text,
                                            .code = ReplyCode::Other,
                                            .is_first = true,
                                            .is_last = true,
                                            .origin = call::ReplyOrigin::Script});
  lua_settop(thread_, kFunctionPlace);
}

void ScriptSlot::push_context(lua_State* lua) const {
  generator_.push_anchors(lua);
  lua_rawgetp(lua, -1, this);
  lua_remove(lua, -2);
  KVF_DCHECK(is_context(lua_touserdata(lua, -1)));
}

void ScriptSlot::push_result(lua_State* lua, std::uint32_t handle) {
  if (!context_.is_complete(handle)) {
    lua_pushnil(lua);
    return;
  }
  const RouteReply& reply = context_.reply(handle);
  if (reply.origin() == call::ReplyOrigin::Script) {
    push_text(lua, reply.bytes());
  } else if (const ScriptSlot* const child = child_of(handle);
             child != nullptr && child->result_class_ != request::ResultClass::None) {
    lua_pushvalue(child->thread_, kResultPlace);
    lua_xmove(child->thread_, lua, 1);
  } else {
    ticket_.of_reply(handle).push(lua);
  }
}

void ScriptSlot::push_local_result(lua_State* lua) {
  push_moved_reply(lua, context_.reply(local_handle()));
  context_.reopen(local_handle());
}

RouteRequest& ScriptSlot::take_request_argument(lua_State* lua) {
  const Ticket ticket = Ticket::at(lua, 2);
  if (ticket == ticket_ && is_busy_) [[likely]] {
    return *request_;
  }
  RouteRequest& request = check_request_to_send(lua, 2);
  if (ticket.is_foreign() || ticket == root().ticket_) {
    return request;
  }
  const auto copy = push_empty_request(lua);
  copy.object.copy_from(request);
  copy.done(lua, 0);
  lua_replace(lua, 2);
  return copy.object;
}

void ScriptSlot::enqueue(lua_State* lua, std::uint32_t handle, RouteRequest& request) {
  if (context_.is_used(handle)) {
    return;
  }
  if (&request != &own_request_) {
    KVF_DCHECK(is_context(lua_touserdata(lua, 1)) && request_at(lua, 2) == &request);
    lua_pushvalue(lua, 2);
    lua_setiuservalue(lua, 1, request_value(handle));
    // The slot keeps its reusable requests anyway, so those need no release.
    holds_requests_ = holds_requests_ || std::ranges::none_of(made_requests_, [&](RequestBox* box) {
                        return &box->object == &request;
                      });
  }
  context_.enqueue(handle, request);
}

/// Pushes the very value that the script has enqueued on `handle`.
void ScriptSlot::push_sent_request(lua_State* lua, std::uint32_t handle) const {
  if (context_.request_of(handle) == &own_request_) {
    ticket_.push(lua);
    return;
  }
  push_context(lua);
  lua_getiuservalue(lua, -1, request_value(handle));
  lua_remove(lua, -2);
}

/// Lets Lua collect the function's result and the enqueued requests, once no script can run. A
/// request that is in flight stays if a native route has it, or if its reply may be logged.
void ScriptSlot::release_values() {
  lua_settop(thread_, kFunctionPlace);
  if (!std::exchange(holds_requests_, false)) {
    return;
  }
  KVF_DCHECK(is_context(lua_touserdata(thread_, kContextPlace)));
  for (std::uint32_t handle = 0; handle < local_handle(); ++handle) {
    const HandleTarget& target = generator_.handles()[handle];
    if (context_.is_in_flight(handle) &&
        (target.route != nullptr || state_.is_logged(target.child.target))) {
      holds_requests_ = true;
    } else if (context_.is_used(handle)) {
      context_.forget_request(handle);
      lua_pushnil(thread_);
      lua_setiuservalue(thread_, kContextPlace, request_value(handle));
    }
  }
}

void ScriptSlot::set_callback(lua_State* lua, std::uint32_t handle) {
  lua_setiuservalue(lua, 1, callback_value(handle));
  has_callback_[handle] = true;
  has_callbacks_ = true;
}

void ScriptSlot::push_callback(lua_State* lua, std::uint32_t handle) const {
  push_context(lua);
  lua_getiuservalue(lua, -1, callback_value(handle));
  lua_remove(lua, -2);
}

template <typename Object>
bool ScriptSlot::push_made(lua_State* lua, std::vector<Box<Object>*>& made) {
  const std::size_t count = made_requests_.size() + made_replies_.size();
  if (count >= generator_.objects_max()) {
    return false;
  }
  made.push_back(&push_box<Object>(lua));
  lua_pushvalue(lua, -1);
  lua_setiuservalue(lua, 1, made_value(local_handle(), count));
  has_made_objects_ = true;
  return true;
}

template bool ScriptSlot::push_made(lua_State*, std::vector<RequestBox*>&);
template bool ScriptSlot::push_made(lua_State*, std::vector<ReplyBox*>&);

void ScriptSlot::reset_objects() {
  const auto reset_all = [this](const auto& boxes) {
    for (auto* const box : boxes) {
      box->object.reset();
      box->count(thread_);
    }
  };
  reset_all(made_requests_);
  reset_all(made_replies_);
}

}  // namespace kvferry::lua

#include "lua/generator.h"

#include <algorithm>
#include <memory>
#include <span>
#include <utility>

#include "core/base/check.h"
#include "core/base/prefetch.h"
#include "core/request/redis_answers.h"
#include "lua/native_hook.h"
#include "lua/script_slot.h"
#include "lua/worker_state.h"
#include "proxy/pool/mcp/mcp_pool.h"

namespace kvferry::lua {

using call::Call;

namespace {

/// This much of a free slot is prefetched before a request needs it.
constexpr std::size_t kSlotBytesFetched = 10 * base::kCacheLineBytes;

Generator* box_at(lua_State* lua, int index) {
  return static_cast<Generator*>(luaL_testudata(lua, index, kGeneratorType));
}

int collect_generator(lua_State* lua) {
  std::destroy_at(box_at(lua, 1));
  return 0;
}

int new_generator(lua_State* lua) {
  push_generator(lua, Vm::owner_of<WorkerState>(lua));
  return 1;
}

int new_handle(lua_State* lua) {
  Generator& generator = check_generator(lua, 1);
  if (generator.is_ready()) {
    return raise(lua, "cannot modify function generator after calling ready");
  }
  if (generator.handles().size() >= kHandlesMax) {
    return raise(lua, "too many handles for one function generator");
  }
  HandleTarget target;
  if (const route::RouteChild* child = Vm::owner_of<WorkerState>(lua).child_at(lua, 2)) {
    target.child = *child;
    target.route = native_hook_at(lua, 2);
  } else if (Generator* other = generator_at(lua, 2)) {
    if (other->is_closed()) {
      return raise(lua, "cannot use a replaced function in new_handle");
    }
    if (!other->is_ready()) {
      return raise(lua, "invalid argument to new_handle");
    }
    target.generator = other;
  } else if (WorkerState::is_router(lua, 2)) {
    return raise(lua, "cannot assign a router to a handle in new_handle");
  } else {
    return raise(lua, "invalid argument to new_handle");
  }
  if (lua_isnoneornil(lua, 3) == 0) {
    luaL_checktype(lua, 3, LUA_TTABLE);
    lua_getfield(lua, 3, "mirror");
    target.is_mirror = lua_toboolean(lua, -1) != 0;
    Vm::owner_of<WorkerState>(lua).take_ring_levels(lua, 2, 3, target.child);
  }
  generator.push_anchors(lua);
  lua_pushvalue(lua, 2);
  lua_rawseti(lua, -2, static_cast<lua_Integer>(generator.handles().size()) + 1);
  lua_pushinteger(lua, generator.add_handle(target));
  return 1;
}

/// Reads the options of ready(), and raises an error if they are invalid. Stores `f` and `a` in the
/// anchor table.
std::uint32_t read_ready(lua_State* lua, Generator& generator) {
  if (lua_getfield(lua, 2, "f") != LUA_TFUNCTION) {
    raise(lua, "Must specify generator function ('f') to fgen:ready");
  }
  generator.push_anchors(lua);
  lua_insert(lua, -2);
  lua_setfield(lua, -2, "f");
  lua_getfield(lua, 2, "a");
  lua_setfield(lua, -2, "a");
  lua_pop(lua, 1);
  std::uint32_t objects = 0;
  if (lua_getfield(lua, 2, "u") != LUA_TNIL) {
    int is_number = 0;
    const lua_Integer wanted = lua_tointegerx(lua, -1, &is_number);
    if (is_number == 0 || wanted < 1 || wanted > kSlotObjectsMax) {
      raise(lua, "user obj ('u') in fgen:ready must be between 1 and 255");
    }
    objects = static_cast<std::uint32_t>(wanted);
  }
  lua_pop(lua, 1);
  return objects;
}

int ready(lua_State* lua) {
  Generator& generator = check_generator(lua, 1);
  luaL_checktype(lua, 2, LUA_TTABLE);
  if (generator.is_ready()) {
    return raise(lua, "cannot modify function generator after calling ready");
  }
  const std::uint32_t objects = read_ready(lua, generator);
  lua_getfield(lua, 2, "n");
  const std::string_view name = lua_type(lua, -1) == LUA_TSTRING ? text_at(lua, -1) : "anonymous";
  generator.set_ready(name.substr(0, kGeneratorNameBytesMax), objects);
  // The slot belongs to the generator before anything can raise.
  if (!generator.build_first(lua)) {
    return lua_error(lua);
  }
  return 0;
}

constexpr luaL_Reg kGeneratorMethods[] = {
    {"new_handle", &new_handle}, {"ready", &ready}, {nullptr, nullptr}};
constexpr luaL_Reg kGeneratorMetamethods[] = {{"__gc", &collect_generator}, {nullptr, nullptr}};

}  // namespace

Generator::Generator(WorkerState& state)
    : state_(state),
      reuse_task_(net::Task::Callback::to<&Generator::reuse_delayed>(this)),
      forward_(state.stats(), base::Delegate<void()>::to<&Generator::on_inactive>(this)) {}

Generator::~Generator() {
  if (!is_closed_) {
    close();
  }
  KVF_CHECK(active_ == 0);
  drop_slots();
}

std::uint32_t Generator::add_handle(const HandleTarget& target) {
  handles_.push_back(target);
  return static_cast<std::uint32_t>(handles_.size()) - 1;
}

void Generator::set_ready(std::string_view name, std::uint32_t objects_max) {
  is_ready_ = true;
  name_ = name;
  objects_max_ = objects_max;
}

bool Generator::build_first(lua_State* lua) {
  std::unique_ptr<ScriptSlot> slot = build_slot(lua);
  if (slot == nullptr) {
    return false;
  }
  slots_.add(std::move(slot));
  return true;
}

void Generator::push_anchors(lua_State* lua) const {
  state_.push_object(lua, this);
  if (lua_isnil(lua, -1) == 0) {
    lua_getiuservalue(lua, -1, 1);
    lua_remove(lua, -2);
  }
}

void Generator::acquire() {
  ++acquired_;
  if (!is_counted_) {
    is_counted_ = true;
    state_.names().add_generators(name_, 1);
    acquire_handles();
  }
  pin_in_lua();
}

void Generator::acquire_handles() {
  for (const HandleTarget& target : handles_) {
    if (target.generator != nullptr) {
      target.generator->acquire();
    }
    if (target.route != nullptr) {
      target.route->acquire();
    }
  }
}

void Generator::release_handles() {
  for (const HandleTarget& target : handles_) {
    if (target.generator != nullptr) {
      target.generator->release();
    }
    if (target.route != nullptr) {
      target.route->release();
    }
  }
}

void Generator::release() {
  KVF_CHECK(acquired_ != 0);
  if (--acquired_ == 0) {
    close();
    unpin_if_unused();
  }
}

void Generator::close() {
  is_closed_ = true;
  if (std::exchange(is_counted_, false)) {
    state_.names().add_generators(name_, -1);
    release_handles();
  }
  if (active_ == 0) {
    drop_slots();
  }
}

void Generator::drop_slots() {
  delayed_.clear();
  slots_.clear();
}

void Generator::pin_in_lua() {
  state_.pin(this);
}

void Generator::count_active() {
  if (active_++ == 0 && acquired_ == 0) {
    pin_in_lua();
  }
}

void Generator::unpin_if_unused() {
  if (acquired_ == 0 && active_ == 0) {
    state_.unpin(this);
  }
}

std::unique_ptr<ScriptSlot> Generator::give_slot(lua_State* lua) {
  return slots_.free().empty() ? build_slot(lua) : slots_.remove(slots_.take());
}

std::unique_ptr<ScriptSlot> Generator::build_slot(lua_State* lua) {
  std::vector<std::unique_ptr<ScriptSlot>> children;
  children.reserve(handles_.size());
  for (const HandleTarget& target : handles_) {
    children.push_back(target.generator == nullptr ? nullptr : target.generator->give_slot(lua));
    if (target.generator != nullptr && children.back() == nullptr) {
      return nullptr;
    }
  }
  auto slot = std::make_unique<ScriptSlot>(*this, std::move(children));
  if (!slot->build(lua)) {
    return nullptr;
  }
  return slot;
}

ScriptSlot* Generator::take_slot() {
  if (slots_.free().empty()) {
    pressure_ = 0;
    shrink_at_ = {};
    lua_State* lua = state_.current();
    std::unique_ptr<ScriptSlot> slot = build_slot(lua);
    if (slot == nullptr) {
      state_.report_error(lua);
      return nullptr;
    }
    slots_.add(std::move(slot));
  }
  ScriptSlot* const slot = &slots_.take();
  // Prefetch in two stages for the next two requests. The next slot itself was prefetched by the
  // previous call, so it can now prefetch what it points to.
  if (const std::span<ScriptSlot* const> next = slots_.free(); !next.empty()) {
    next.back()->prefetch();
    base::prefetch(next[next.size() - std::min<std::size_t>(2, next.size())], kSlotBytesFetched);
  }
  return slot;
}

void Generator::send(Call& call, const memcache::Request& request) {
  if (!run_plain(call, request)) {
    start(call, request, true);
  }
}

ScriptSlot* Generator::begin(bool is_counted) {
  ScriptSlot* slot = take_slot();
  if (slot != nullptr) {
    count_active();
    slot->is_counted = is_counted;
    if (is_counted) {
      state_.stats().active.add(1);
    }
  }
  return slot;
}

void Generator::start(Call& call, const memcache::Request& request, bool is_counted) {
  if (ScriptSlot* slot = begin(is_counted)) {
    slot->send(call, request);
    if (state_.shrink().delays_reuse) [[unlikely]] {
      delay_reuse(*slot);
    }
  } else {
    call::fail(call, kStartFailureLine, call::not_sent(call::FailureKind::Rejected));
  }
}

void Generator::serve(Call& call, const request::RedisAsk& ask) {
  if (!run_plain(call, ask)) {
    start(call, ask, true);
  }
}

void Generator::start(Call& call, const request::RedisAsk& ask, bool is_counted) {
  if (ScriptSlot* slot = begin(is_counted)) {
    slot->serve(call, ask);
  } else {
    request::refuse_redis(call, kRedisStartFailure);
  }
}

[[gnu::always_inline]] inline bool Generator::run_plain(Call& call,
                                                        const memcache::Request& request) {
  if (slots_.free().empty()) {
    return false;
  }
  const ScriptSlot::Plain plain = slots_.free().back()->plain();
  if (plain.kind == PlainKind::None) [[likely]] {
    return false;
  }
  if (plain.kind == PlainKind::Text) {
    if (state_.shrink().delays_reuse) [[unlikely]] {
      return false;
    }
    slots_.free().back()->answer_text(call);
    return true;
  }
  call::Target* const target = forwards_to(plain.handle, request);
  if (target == nullptr) {
    return false;
  }
  count_active();
  forward_.send(call, request, *target);
  return true;
}

/// Only forwarding bypasses Lua for Redis. A function that returns a constant string runs normally,
/// because the client may receive that string only if it is a valid reply.
bool Generator::run_plain(Call& call, const request::RedisAsk& ask) {
  if (slots_.free().empty()) {
    return false;
  }
  const ScriptSlot::Plain plain = slots_.free().back()->plain();
  if (plain.kind != PlainKind::Forward || !is_unwatched(plain.handle)) {
    return false;
  }
  const route::RouteChild& child = handles_[plain.handle].child;
  if (!child.serves_redis()) {
    return false;
  }
  count_active();
  forward_.send(call, ask, *child.target);
  return true;
}

call::Target* Generator::next_target(const redis::Command& /*command*/, std::string_view /*key*/) {
  const ScriptSlot::Plain plain =
      slots_.free().empty() ? ScriptSlot::Plain{} : slots_.free().back()->plain();
  if (plain.kind != PlainKind::Forward) {
    return nullptr;
  }
  const route::RouteChild& child = handles_[plain.handle].child;
  return child.serves_redis() ? child.target : nullptr;
}

bool Generator::is_unwatched(std::uint32_t handle) const {
  const RequestLimits& limits = state_.hooks().limits();
  return limits.active_max == 0 && limits.buffer_bytes_max == 0 &&
         !state_.is_logged(handles_[handle].child.target);
}

call::Target* Generator::forwards_to(std::uint32_t handle, const memcache::Request& request) {
  const route::RouteChild& child = handles_[handle].child;
  // A request that counts towards a limit, or may be logged, needs a slot.
  return child.serves_memcache() && is_unwatched(handle) && memcache::has_key(request.command)
             ? child.target
             : nullptr;
}

Passage Generator::passage(const memcache::Request& request) {
  const ScriptSlot::Plain plain =
      slots_.free().empty() ? ScriptSlot::Plain{} : slots_.free().back()->plain();
  if (plain.kind != PlainKind::Forward) {
    return {};
  }
  auto* pool = dynamic_cast<pool::McpPool*>(forwards_to(plain.handle, request));
  if (pool == nullptr) {
    return {};
  }
  // The default is one request for each key, as memcached's proxy sends for any function.
  return Passage{.pool = pool,
                 .form = pool->options().has_wide_gets.value_or(false) ? fanout::GetForm::Wide
                                                                       : fanout::GetForm::Row,
                 .is_for_all_keys = true};
}

void Generator::on_inactive() {
  if (--active_ == 0 && is_closed_) {
    drop_slots();
    unpin_if_unused();
  }
}

void Generator::delay_reuse(ScriptSlot& slot) {
  if (!slots_.free().empty() && slots_.free().back() == &slot) {
    delayed_.push_back(&slots_.take());
    state_.loop().defer(reuse_task_);
  }
}

void Generator::reuse_delayed() {
  for (ScriptSlot* const slot : delayed_) {
    slots_.put_back(*slot);
  }
  delayed_.clear();
}

bool Generator::wants_to_shrink() {
  const SlotShrink& shrink = state_.shrink();
  const std::size_t half = slots_.size() / 2;
  if (half == 0 || slots_.free().size() <= half - 1) {
    pressure_ /= 2;
    shrink_at_ = {};
    return false;
  }
  if (pressure_++ <= shrink.pressure_max) {
    return false;
  }
  if (shrink_at_ == base::SteadyTime{}) {
    shrink_at_ = state_.loop().now() + shrink.wait;
  }
  if (state_.loop().now() < shrink_at_) {
    return false;
  }
  pressure_ -= shrink.pressure_drop;
  return true;
}

void Generator::on_slot_free(ScriptSlot& slot) {
  if (slot.is_counted) {
    state_.stats().active.sub(1);
  }
  if (is_closed_ || wants_to_shrink()) {
    // The slot is still on the call stack, so it is destroyed at the end of the event-loop
    // iteration. It stays active until then, because it points into Lua objects that only this
    // generator keeps alive.
    state_.bury(slots_.remove(slot));
  } else {
    slots_.put_back(slot);
    on_inactive();
  }
}

Generator& push_generator(lua_State* lua, WorkerState& state) {
  void* memory = lua_newuserdatauv(lua, sizeof(Generator), 1);
  // The generator anchors its objects in a table of its own userdata, so cycles can be collected.
  lua_newtable(lua);
  lua_setiuservalue(lua, -2, 1);
  auto* generator = std::construct_at(static_cast<Generator*>(memory), state);
  luaL_setmetatable(lua, kGeneratorType);
  state.register_object(lua, generator);
  return *generator;
}

Generator& check_generator(lua_State* lua, int index) {
  return *static_cast<Generator*>(luaL_checkudata(lua, index, kGeneratorType));
}

Generator* generator_at(lua_State* lua, int index) {
  return box_at(lua, index);
}

void define_generator(lua_State* lua) {
  define_type(lua, kGeneratorType, kGeneratorMethods, kGeneratorMetamethods);
  lua_pushcfunction(lua, &new_generator);
  lua_setfield(lua, -2, "funcgen_new");
}

}  // namespace kvferry::lua

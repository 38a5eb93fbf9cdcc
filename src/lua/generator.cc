#include "lua/generator.h"

#include <algorithm>
#include <memory>
#include <span>
#include <utility>

#include "core/base/check.h"
#include "core/base/prefetch.h"
#include "core/base/printable.h"
#include "core/request/redis_answers.h"
#include "lua/script_slot.h"
#include "lua/worker_state.h"
#include "proxy/pool/mcp/mcp_pool.h"

namespace kvferry::lua {

using call::Call;

namespace {

/// This much of a free slot is prefetched before a request needs it.
constexpr std::size_t kSlotBytesFetched = 10 * base::kCacheLineBytes;

/// A slot takes at least about this much of Lua's memory, most of it for its coroutine.
constexpr std::size_t kSlotLuaBytes = 1280;

constexpr base::Seconds kOverflowPause{1};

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

void Generator::on_script_error() {
  if (state_.vm().heap().take_overflow()) {
    paused_until_ = state_.loop().now() + kOverflowPause;
  }
}

ScriptSlot* Generator::take_slot() {
  if (state_.loop().now() < paused_until_) [[unlikely]] {
    return nullptr;
  }
  if (slots_.free().empty()) {
    pressure_ = 0;
    shrink_at_ = {};
    if (!state_.vm().heap().has_room_for(slots_.size() * kSlotLuaBytes)) [[unlikely]] {
      const std::string text = "not enough memory for more concurrent requests in function " +
                               base::printable(name_) + " (mcp.vm_memory_limit)";
      state_.events().on_script_error(text, text);
      return nullptr;
    }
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

void Generator::serve(Call& call, const request::RedisCommandOrBlock& ask) {
  if (!run_plain(call, ask)) {
    start(call, ask, true);
  }
}

void Generator::start(Call& call, const request::RedisCommandOrBlock& ask, bool is_counted) {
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
bool Generator::run_plain(Call& call, const request::RedisCommandOrBlock& ask) {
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

bool Generator::may_pass(std::uint32_t handle, const request::RouteRequest& request) const {
  const route::RouteChild& child = handles_[handle].child;
  return handles_[handle].is_pool() && is_unwatched(handle) &&
         (request.is_redis() ? child.serves_redis() : child.serves_memcache());
}

void Generator::pass(Call& call, std::uint32_t handle, request::RouteRequest& request) {
  call::Target& target = *handles_[handle].child.target;
  count_active();
  if (const request::RouteCommand* const command = request.redis()) {
    forward_.send(call, command->ask(), target);
  } else {
    forward_.send(call, request.wire(), target);
  }
}

ForwardTarget Generator::forward_target(const memcache::Request& request) {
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
  return ForwardTarget{.pool = pool,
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
  // A closed generator destroys all its slots together, after its last request.
  if (is_closed_ ? active_ == 1 : wants_to_shrink()) {
    // The slot is still on the call stack, so it is destroyed at the end of the event-loop
    // iteration. It stays active until then, because it points into Lua objects that only this
    // generator keeps alive.
    state_.bury(slots_.remove(slot));
  } else {
    slots_.put_back(slot);
    on_inactive();
  }
}

}  // namespace kvferry::lua

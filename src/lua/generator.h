// Generator is a script's function generator (mcp.funcgen_new). It builds slots, each of which
// serves one request at a time.
//
//   Open --ready()--> Ready --last release()--> Closed
//
// A slot is one instance of the script's route function with its coroutine. A handle numbers a
// destination to which that function may send requests.
//
// Lifetime:  it lives in a userdata (kGeneratorType). The Lua registry keeps that alive while the
// generator is acquired or has requests in flight.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/object_pool.h"
#include "core/net/loop.h"
#include "core/request/route_request.h"
#include "lua/hookable.h"
#include "lua/plain_function.h"
#include "lua/stack.h"
#include "lua/tickets.h"
#include "proxy/route/route_child.h"

namespace kvferry::lua {

class Generator;
class ScriptSlot;
class WorkerState;

inline constexpr const char* kGeneratorType = "mcp.funcgen";
inline constexpr std::size_t kGeneratorNameBytesMax = 80;
/// The maximum number of handles per generator.
inline constexpr std::size_t kHandlesMax = Ticket::kHandles;
/// The maximum number of request and response objects that one slot may create.
inline constexpr std::uint32_t kSlotObjectsMax = 255;

/// Decides when requests destroy free slots, besides the trimming of their pool. The numbers are
/// those of memcached's proxy.
struct SlotShrink {
  std::int32_t pressure_max = 5000;
  std::int32_t pressure_drop = 200;
  base::Seconds wait{60};
  /// Keeps a slot that answered without waiting out of use until the event-loop iteration ends, as
  /// memcached does. Its tests rely on this to make a second slot with two pipelined requests.
  bool delays_reuse = false;
};

/// The destination of one handle of a route function.
struct HandleTarget {
  route::RouteChild child;         // A pool, the embedded store or a native route.
  Generator* generator = nullptr;  // Another generator; `child` is then empty.
  Hookable* route = nullptr;       // Set if `child` is a native route.
  bool is_mirror = false;          // It may receive copies of transactions and blocking commands.

  bool is_pool() const { return generator == nullptr && route == nullptr; }
};

class Generator final : public Hookable {
 public:
  /// `state` must outlive the generator.
  explicit Generator(WorkerState& state);
  ~Generator() override;

  // Configuration.

  /// Returns the new handle. The caller must keep the userdata of `target` alive in the anchor
  /// table.
  std::uint32_t add_handle(const HandleTarget& target);
  /// Ends the configuration. The caller then builds the first slot, which may raise.
  void set_ready(std::string_view name, std::uint32_t objects_max);
  bool is_ready() const { return is_ready_; }
  bool is_closed() const { return is_closed_; }

  /// Returns this generator as the child of a native route.
  route::RouteChild as_child() {
    return {.target = &nested_, .protocols = route::Protocols::Both, .is_route = true};
  }

  // Hookable
  using Hookable::send;
  /// Answers with an error when no function can be started.
  void send(call::Call& call, const memcache::Request& request) override;
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override;
  ForwardTarget forward_target(const memcache::Request& request) override;
  void acquire() override;
  void release() override;

  /// Builds the first slot. On failure it returns false, with a Lua error value on top of the
  /// stack.
  bool build_first(lua_State* lua);
  /// A slot of this generator calls this when its request has ended.
  void on_slot_free(ScriptSlot& slot);
  /// Reports a script error in a request. If the heap has overflowed, the next request would cost
  /// a full collection too, so the generator refuses requests for a while.
  void on_script_error();
  /// Reports that a request, or the slot that it has left behind, no longer needs this generator.
  void on_inactive();

  /// Returns whether `request` may go to `handle` without a slot that waits for its reply.
  bool may_pass(std::uint32_t handle, const request::RouteRequest& request) const;
  /// Sends `request` to `handle` on the client's own call.
  void pass(call::Call& call, std::uint32_t handle, request::RouteRequest& request);

  WorkerState& state() { return state_; }
  const std::string& name() const { return name_; }
  std::uint32_t objects_max() const { return objects_max_; }
  const std::vector<HandleTarget>& handles() const { return handles_; }

  /// Pushes the anchor table, which keeps "f", "a", the targets and the contexts alive. It pushes
  /// nil while the userdata is being collected.
  void push_anchors(lua_State* lua) const;

 private:
  /// Receives the sub-requests of native routes. These routes have counted the client's request
  /// already, so a sub-request does not count as active again.
  class Nested final : public route::RoutingTarget {
   public:
    explicit Nested(Generator& generator) : generator_(generator) {}

    using RoutingTarget::send;
    void send(call::Call& call, const memcache::Request& request) override {
      generator_.start(call, request, false);
    }
    void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override {
      generator_.start(call, ask, false);
    }

   private:
    Generator& generator_;
  };

  /// The next target is known only when the function does nothing but forward.
  call::Target* next_target(const redis::Command& command, std::string_view key) override;

  /// On failure it returns null, with a Lua error value on top of the stack.
  std::unique_ptr<ScriptSlot> build_slot(lua_State* lua);
  /// Returns a free or new slot for a parent to own. It fails as build_slot() does.
  std::unique_ptr<ScriptSlot> give_slot(lua_State* lua);
  /// If `is_counted` is true, the request counts as an active client request.
  void start(call::Call& call, const memcache::Request& request, bool is_counted);
  void start(call::Call& call, const request::RedisCommandOrBlock& ask, bool is_counted);
  /// Returns a slot for a new request, or null if none is available.
  ScriptSlot* begin(bool is_counted);
  ScriptSlot* take_slot();
  /// Returns the target of `handle` if `request` can be forwarded to it without Lua, or else null.
  call::Target* forwards_to(std::uint32_t handle, const memcache::Request& request);
  /// Returns true if requests may pass through `handle` without a slot that observes them.
  bool is_unwatched(std::uint32_t handle) const;
  /// Serves the request without Lua if the function is a plain one. Returns false otherwise.
  bool run_plain(call::Call& call, const memcache::Request& request);
  bool run_plain(call::Call& call, const request::RedisCommandOrBlock& ask);
  void delay_reuse(ScriptSlot& slot);
  void reuse_delayed();
  bool wants_to_shrink();
  void acquire_handles();
  void release_handles();
  void close();
  void drop_slots();
  void count_active();
  void pin_in_lua();
  void unpin_if_unused();

  WorkerState& state_;
  std::string name_ = "anonymous";
  std::vector<HandleTarget> handles_;
  base::ObjectPool<ScriptSlot> slots_;  // All slots that no parent owns.
  std::vector<ScriptSlot*> delayed_;    // See SlotShrink::delays_reuse.
  net::Task reuse_task_;
  PlainForward forward_;
  Nested nested_{*this};
  std::uint32_t objects_max_ = 0;
  std::uint32_t acquired_ = 0;
  std::uint32_t active_ = 0;
  std::int32_t pressure_ = 0;
  base::SteadyTime shrink_at_{};
  base::SteadyTime paused_until_{};  // See on_script_error().
  bool is_ready_ = false;
  bool is_counted_ = false;
  bool is_closed_ = false;
};

/// Pushes a new generator, and returns it.
Generator& push_generator(lua_State* lua, WorkerState& state);
/// Returns argument `index`. Raises unless it is a generator.
Generator& check_generator(lua_State* lua, int index);
/// Returns null if the value is not a generator.
Generator* generator_at(lua_State* lua, int index);
/// Adds mcp.funcgen_new and the type to the table at the top of the stack.
void define_generator(lua_State* lua);

}  // namespace kvferry::lua

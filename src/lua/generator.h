// Generator: a function generator of a script: makes slots, each of which serves one request at a
// time.
//
//   Open --ready()--> Ready --last release()--> Closed
//
// Lifetime:  lives in a userdata (kGeneratorType); while it is acquired or has requests in flight,
// the
//            state's registry keeps that userdata.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lua/hookable.h"
#include "lua/plain_function.h"
#include "lua/stack.h"
#include "lua/tickets.h"
#include "net/loop.h"
#include "route/route_child.h"

namespace kvferry::lua {

class Generator;
class ScriptSlot;
class WorkerState;

inline constexpr const char* kGeneratorType = "mcp.funcgen";
inline constexpr std::size_t kGeneratorNameBytesMax = 80;
/// Handles of one generator.
inline constexpr std::size_t kHandlesMax = Ticket::kHandles;
/// Request and response objects that one slot may make.
inline constexpr std::uint32_t kSlotObjectsMax = 255;

/// When free slots are given up. The numbers of memcached's proxy.
struct SlotShrink {
  std::int32_t pressure_max = 5000;
  std::int32_t pressure_drop = 200;
  base::Seconds wait{60};
  /// Keeps a slot that answered without waiting out of use until the event-loop iteration ends, as
  /// memcached does. Its tests rely on this to make a second slot with two pipelined requests.
  bool delays_reuse = false;
};

/// Where a handle of a function leads.
struct HandleTarget {
  route::RouteChild child;         // Of a pool, the local cache or a native route.
  Generator* generator = nullptr;  // Of another function; `child` has nothing then.
  Hookable* route = nullptr;       // The native route that `child` is.
  bool is_mirror = false;          // May get copies of what must not run twice at one place.
};

class Generator final : public Hookable {
 public:
  explicit Generator(WorkerState& state);
  ~Generator() override;

  // Configuration.

  /// Returns the handle. The userdata of `target` is kept alive by the caller (anchor table).
  std::uint32_t add_handle(const HandleTarget& target);
  /// Closes configuration; the first slot is built by the caller (build_slot), which may raise.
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
  void serve(call::Call& call, const request::RedisAsk& ask) override;
  Passage passage(const memcache::Request& request) override;
  void acquire() override;
  void release() override;

  /// Makes the first slot; false with a Lua error value on top of `lua`'s stack.
  bool build_first(lua_State* lua);
  /// A slot of ours has ended its request.
  void on_slot_free(ScriptSlot& slot);

  WorkerState& state() { return state_; }
  const std::string& name() const { return name_; }
  std::uint32_t objects_max() const { return objects_max_; }
  const std::vector<HandleTarget>& handles() const { return handles_; }

  /// Pushes the table that holds what this keeps alive in Lua: "f", "a", targets, contexts; nil
  /// when the userdata is being collected.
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
    void serve(call::Call& call, const request::RedisAsk& ask) override {
      generator_.start(call, ask, false);
    }

   private:
    Generator& generator_;
  };

  /// The next target is known only when the function does nothing but forward.
  call::Target* next_target(const redis::Command& command, std::string_view key) override;

  /// Null with a Lua error value on top of `lua`'s stack.
  std::unique_ptr<ScriptSlot> build_slot(lua_State* lua);
  /// A slot for a parent, which owns it from now on: a free one, else a new one; as build_slot().
  std::unique_ptr<ScriptSlot> give_slot(lua_State* lua);
  /// `is_counted`: as one of the requests that clients have under way.
  void start(call::Call& call, const memcache::Request& request, bool is_counted);
  void start(call::Call& call, const request::RedisAsk& ask, bool is_counted);
  /// A free slot for a request that begins; null: there is none.
  ScriptSlot* begin(bool is_counted);
  void add_free(std::unique_ptr<ScriptSlot> slot);
  ScriptSlot* take_slot();
  /// The handle that the function forwards `request` to and does nothing else; null: not so.
  call::Target* forwards_to(std::uint32_t handle, const memcache::Request& request);
  /// Whether requests can leave handle `handle` without a slot that looks at them.
  bool is_unwatched(std::uint32_t handle) const;
  /// Serves a request without Lua when its function is of that kind; false: not so.
  bool run_plain(call::Call& call, const memcache::Request& request);
  bool run_plain(call::Call& call, const request::RedisAsk& ask);
  void on_plain_done();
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
  std::vector<std::unique_ptr<ScriptSlot>> slots_;  // All that are not a parent's own.
  std::vector<ScriptSlot*> free_;
  std::vector<ScriptSlot*> delayed_;  // See SlotShrink::delays_reuse.
  net::Task reuse_task_;
  PlainForward forward_;
  Nested nested_{*this};
  std::uint32_t objects_max_ = 0;
  std::uint32_t acquired_ = 0;
  std::uint32_t active_ = 0;
  std::int32_t pressure_ = 0;
  base::SteadyTime shrink_at_{};
  bool is_ready_ = false;
  bool is_counted_ = false;
  bool is_closed_ = false;
};

/// Pushes a new generator; returns it.
Generator& push_generator(lua_State* lua, WorkerState& state);
/// Argument `index`, which must be a generator; raises otherwise.
Generator& check_generator(lua_State* lua, int index);
/// Null when it is none.
Generator* generator_at(lua_State* lua, int index);
/// Adds mcp.funcgen_new and the type to the table at the top of the stack.
void define_generator(lua_State* lua);

}  // namespace kvferry::lua

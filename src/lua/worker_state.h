// WorkerState is the Lua state of one worker. It runs the script files, holds the hooks, and
// provides the services that slots need. A slot runs one request at a time through a script's
// route function.
//
//   prepare(load) -> commit() if all workers succeeded, else abort()
//
// prepare() only stages the hooks. abort() restores the previous state, including the globals.
//
// Threads: its worker.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "core/base/result.h"
#include "core/call/call.h"
#include "core/call/target.h"
#include "core/net/loop.h"
#include "core/request/route_reply.h"
#include "lua/background_collector.h"
#include "lua/bindings/constants.h"
#include "lua/bindings/redis_objects.h"
#include "lua/config_value.h"
#include "lua/generator.h"
#include "lua/globals.h"
#include "lua/hooks.h"
#include "lua/plain_function.h"
#include "lua/script_stats.h"
#include "lua/tickets.h"
#include "lua/vm.h"
#include "proxy/route/routing_target.h"

namespace kvferry::local {
class NearStores;
class StoreTarget;
}  // namespace kvferry::local

namespace kvferry::route {
struct RoutesShared;
}  // namespace kvferry::route

namespace kvferry::lua {

class ScriptSlot;

inline constexpr const char* kContextType = "mcp.rctx";
inline constexpr const char* kPoolType = "mcp.pool";

/// One file of the configuration, compiled.
struct CompiledFile {
  std::string name;
  std::string code;
  bool is_library = false;  // The route library, which receives the native functions.
};

/// The control thread sends this to the workers for one load.
struct ScriptLoad {
  std::vector<CompiledFile> files;
  ConfigValue value;     // What mcp_config_pools returned.
  RequestLimits limits;  // This worker's share.
  SlotShrink shrink;
  VmLimits vm_limits;
  double gc_ratio = kGcRatio;
  /// The highest index of user counters plus one. 0 keeps the existing counters.
  std::size_t user_counters = 0;
  /// The indexes whose names have changed. These counters restart at 0.
  std::vector<std::size_t> renamed_counters;
};

/// The value of `proxy_arg`: absent, a text, or keys with values.
struct StartArgument {
  enum class Kind : std::uint8_t { None, Text, Table };
  Kind kind = Kind::None;
  std::string text;
  struct Entry {
    std::string key;
    std::string value;
    bool has_value = false;
  };
  std::vector<Entry> entries;

  static StartArgument parse(const std::string* given);
  void push(lua_State* lua) const;
};

/// Receives the errors and log lines of scripts.
class ScriptEvents {
 public:
  /// Reports a script error. `text` is one line for watchers, and `traceback` is for the log.
  virtual void on_script_error(std::string_view text, std::string_view traceback) = 0;
  /// These serve mcp.log.
  virtual bool wants_messages() const = 0;
  virtual void on_message(std::string_view text) = 0;
  /// These serve mcp.log_req, similar functions and backends with `log`. `line` is the part after
  /// the timestamp.
  virtual bool wants_requests() const = 0;
  virtual void on_request(std::string_view line) = 0;

 protected:
  ~ScriptEvents() = default;
};

/// Creates or finds a worker's pool objects.
class PoolMaker {
 public:
  virtual std::unique_ptr<call::Target> make_pool(const ConfigValue::Pool& pool) = 0;
  /// Returns the pool with this name, of either protocol. The result lives as long as the worker.
  virtual call::Target& find_pool(const std::string& name) = 0;
  /// Returns the ring of the process, for requests at `levels`. The result lives as long as the
  /// worker. This is called only after ConfigHost::find_pool() has reported a ring.
  virtual call::Target* find_ring(const ring::LevelOverride& /*levels*/) { return nullptr; }

 protected:
  ~PoolMaker() = default;
};

/// Gives scripts information about connected Redis clients.
class RedisClients {
 public:
  enum class Text : std::uint8_t { User, Name };
  /// Sets `text` to the client's user or name. Returns false if the client has disconnected.
  virtual bool find_text(std::uint64_t id, Text which, std::string& text) const = 0;
  /// Appends the reply that the session of client `id` itself would give to `command`. Returns
  /// false if that is not the client's current command, or if the reply is not known yet.
  virtual bool append_own_answer(std::uint64_t /*id*/, const redis::Command& /*command*/,
                                 std::string& /*reply*/) const {
    return false;
  }

 protected:
  ~RedisClients() = default;
};

/// The embedded store as scripts see it: it refuses the memcached commands that they may not run.
class LocalTarget final : public route::RoutingTarget {
 public:
  explicit LocalTarget(call::Target& store) : store_(store) {}

  using RoutingTarget::send;
  void send(call::Call& call, const memcache::Request& request) override;
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override {
    ask.send(call, store_);
  }

 private:
  call::Target* next_target(const redis::Command& /*command*/, std::string_view /*key*/) override {
    return &store_;
  }

  call::Target& store_;
};

/// A memcached pool or ring of the YAML file, as scripts send to it. Such a pool trusts the session
/// to have refused unsafe lines. A script can edit a line afterwards, or compose its own, so its
/// requests are checked again here.
class CheckedPool final : public call::Target {
 public:
  /// `pool` must outlive this object.
  explicit CheckedPool(call::Target& pool) : pool_(pool) {}

  using call::Target::send;
  void send(call::Call& call, const memcache::Request& request) override;

 private:
  call::Target& pool_;
};

class WorkerState final : private ConfigObjects {
 public:
  struct Setup {
    net::Loop& loop;
    call::CallPool& calls;
    call::Target& local;  // The embedded store, for both protocols.
    PoolMaker& pools;
    ScriptEvents& events;
    ScriptStats& stats;
    NameCounts& names;
    StartArgument start_argument;
    VmLimits limits;
    std::string profile_name{};            // If set, allocations are profiled under this name.
    std::uint64_t failing_allocation = 0;  // Tests make every n-th allocation fail; 0: none.
    // For native routes that need them; all outlive the state.
    const local::StoreTarget* clock = nullptr;
    local::NearStores* near_stores = nullptr;
    route::RoutesShared* routes = nullptr;
    // Null when nothing is known about Redis clients.
    const RedisClients* redis_clients = nullptr;
  };
  /// Copies `setup`. The objects that it refers to must outlive the state.
  explicit WorkerState(const Setup& setup);
  ~WorkerState();
  WorkerState(const WorkerState&) = delete;
  WorkerState& operator=(const WorkerState&) = delete;

  /// Runs the files and their mcp_config_routes. On failure it returns a printable error.
  base::Result<void> prepare(const ScriptLoad& load);
  void commit();
  void abort();
  Hooks& hooks() { return hooks_; }
  /// Publishes sizes for statistics, and collects garbage while the scripts allocate nothing. Call
  /// it about once a second.
  void run_maintenance();
  /// Returns the allocation counts since the last call as a line, or an empty text if there are
  /// none.
  std::string take_profile_line() { return vm_.heap().take_profile_line(); }

  // The rest is for this module only.

  Vm& vm() { return vm_; }
  lua_State* main() { return vm_.main(); }
  /// Returns the running coroutine, or the main one.
  lua_State* current() { return current_ != nullptr ? current_ : vm_.main(); }
  net::Loop& loop() { return setup_.loop; }
  call::CallPool& calls() { return setup_.calls; }
  /// Returns the embedded store as a target for scripts.
  call::Target& local() { return local_; }
  route::RouteChild local_child() {
    return {.target = &local_, .protocols = route::Protocols::Both};
  }
  const RedisClients* redis_clients() const { return setup_.redis_clients; }
  RedisScratch& redis_scratch() { return redis_scratch_; }
  /// Near caches use these three, which are null if near caches are not available.
  const local::StoreTarget* clock() const { return setup_.clock; }
  local::NearStores* near_stores() const { return setup_.near_stores; }
  route::RoutesShared* routes() const { return setup_.routes; }
  ScriptStats& stats() { return setup_.stats; }
  NameCounts& names() { return setup_.names; }
  ScriptEvents& events() { return setup_.events; }
  const SlotShrink& shrink() const { return shrink_; }
  const PlainShapes& shapes() const { return *shapes_; }
  /// Returns true if backends of `target` may log requests, so routes must observe the replies.
  bool is_logged(const call::Target* target) const { return logged_.contains(target); }
  /// Returns the counters of mcp.stat, which the control thread reads.
  std::shared_ptr<const UserCounters> user_counters() const { return user_counters_; }
  /// Returns the counters that the prepared load will use.
  std::shared_ptr<const UserCounters> next_user_counters() const { return next_counters_; }
  const UserCounters* user_counters_now() const { return user_counters_.get(); }
  void count_for_user(std::size_t index, std::int64_t change) {
    user_counters_->add(index, change);
  }
  /// Returns the client descriptor of the running request, or 0 outside a request.
  int running_fd() const;

  /// Marks the coroutine of `slot` as the running one, for the lifetime of this object.
  class Running {
   public:
    Running(WorkerState& state, lua_State* lua, ScriptSlot& slot)
        : state_(state), lua_before_(state.current_), slot_before_(state.current_slot_) {
      state.current_ = lua;
      state.current_slot_ = &slot;
    }
    ~Running() {
      state_.current_ = lua_before_;
      state_.current_slot_ = slot_before_;
    }
    Running(const Running&) = delete;
    Running& operator=(const Running&) = delete;

   private:
    WorkerState& state_;
    lua_State* lua_before_;
    ScriptSlot* slot_before_;
  };
  /// Returns the slot of the running request, or null outside a request.
  ScriptSlot* running_slot() const { return current_slot_; }
  TicketTable& tickets() { return tickets_; }
  const TicketTable& tickets() const { return tickets_; }

  /// Returns the pool, embedded store or native route at `index`, or null for any other value.
  const route::RouteChild* child_at(lua_State* lua, int index);
  /// Points `child` at the ring at `index`, with the consistency levels of the table at `options`.
  /// Raises if that table has levels and the value at `index` is not a ring.
  void take_ring_levels(lua_State* lua, int index, int options, route::RouteChild& child);
  static bool is_router(lua_State* lua, int index);
  /// Stages a hook whose target is at the top of the stack, and keeps it alive.
  void stage(lua_State* lua, StagedHook hook);
  void stage(lua_State* lua, StagedRedisHook hook);
  /// Stages the pool at the top of the stack for the channels with this prefix, and keeps it alive.
  void stage_channels(lua_State* lua, std::string_view beginning, call::Target& pool);

  /// Remembers the userdata at the top of the stack under `object`, without keeping it alive.
  void register_object(lua_State* lua, const void* object) const;
  /// Pushes the userdata of `object`, or nil if it has been collected.
  void push_object(lua_State* lua, const void* object) const;
  /// pin() keeps the userdata of `object` alive until unpin().
  void pin(const void* object);
  void unpin(const void* object);

  /// Takes the error value from the top of `lua`'s stack and reports it.
  void report_error(lua_State* lua);
  /// Reports the error of a failed coroutine with a traceback, and leaves its stack unchanged.
  void report_script_error(lua_State* lua);
  /// Returns a pseudo-random number, for sampling and for the seeds of native routes.
  std::uint64_t draw_random();
  /// Returns true if mcp.log_reqsample should log this reply, for its latency, an error or the
  /// rate.
  bool wants_sample(const request::RouteReply* reply, base::Millis deadline, std::uint32_t rate,
                    bool logs_errors);
  /// Logs a reply that has arrived on a handle, if its backend's `log` option selects it.
  void on_reply(const request::RouteReply& reply, const request::RouteRequest* request,
                int client_fd);
  /// Reports that objects have become unreachable which the last collection may have kept.
  void note_garbage() { collector_.note_garbage(); }
  /// Destroys `slot` later, when no call on it is in progress, and then tells its generator.
  void bury(std::unique_ptr<ScriptSlot> slot);

 private:
  void push_pool(const ConfigValue::Pool& pool) override;
  void push_redis_pool(const ConfigValue::RedisPool& pool) override;
  void push_named_pool(const ConfigValue::Named& pool) override;
  void push_limiter(const ConfigValue::Limiter& limiter) override;

  /// Keeps the pool at the top of the stack alive for as long as its load is in force.
  void stage_pool();
  void define_api();
  base::Result<void> run_files(const ScriptLoad& load);
  base::Result<void> run_routes(const ScriptLoad& load);
  base::Result<void> call_protected(int arguments, std::string_view what);
  void drop_staged();
  void drop(std::vector<int>& refs);
  void empty_graveyard();
  void publish_sizes();

  Setup setup_;
  LocalTarget local_;
  std::map<const call::Target*, CheckedPool> checked_pools_;
  TicketTable tickets_;            // Slots return their tickets while vm_ closes.
  BackgroundCollector collector_;  // They also report their garbage here.
  Vm vm_;
  SavedGlobals globals_;
  Hooks hooks_;
  std::unique_ptr<const PlainShapes> shapes_;
  std::unordered_set<const call::Target*> logged_;
  SlotShrink shrink_;
  SlotShrink next_shrink_;
  RequestLimits next_limits_;
  VmLimits next_vm_limits_;
  double next_gc_ratio_ = 2.0;
  std::shared_ptr<UserCounters> user_counters_;
  std::shared_ptr<UserCounters> next_counters_;
  std::vector<std::size_t> renamed_counters_;
  std::vector<StagedHook> staged_;
  std::vector<StagedRedisHook> staged_redis_;
  std::vector<int> staged_refs_;
  ChannelPools staged_channels_;
  PoolTraits staged_traits_;
  // A load keeps its pools open until the next load, even if no route uses them.
  std::vector<int> staged_pool_refs_;
  std::vector<int> pool_refs_;
  int objects_ref_ = LUA_NOREF;
  lua_State* current_ = nullptr;
  ScriptSlot* current_slot_ = nullptr;
  std::vector<std::unique_ptr<ScriptSlot>> graveyard_;
  net::Task burial_;
  std::uint64_t random_state_;
  RedisScratch redis_scratch_;
};

/// Adds attach, stat, internal and the log, clock and limiter functions to the table at the top of
/// the stack.
void define_worker_functions(lua_State* lua, WorkerState& state);
/// Returns true if scripts may run `command` on the embedded store.
inline bool can_run_locally(memcache::Command command) {
  return memcache::has_key(command) && command != memcache::Command::Me;
}
/// Implements mcp.internal.
int run_local(lua_State* lua);
/// Returns the limiter of mcp.ratelim_global_tbf at `index`, or null for any other value.
const ConfigValue::Limiter* shared_limiter_at(lua_State* lua, int index);
/// Reads the fields of mcp.ratelim_tbf and mcp.ratelim_global_tbf. Raises if one is invalid.
route::TokenBucketOptions read_bucket_options(lua_State* lua, int index);

}  // namespace kvferry::lua

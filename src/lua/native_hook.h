// NativeHook is the Lua object for a route::NativeRoute. A script can attach it, or use it as a
// router's entry, a generator's handle or another native route's child.
// A native route is one that is written in C++, and so runs no Lua for a request.
//
// Lifetime:  it lives in a userdata, whose user value keeps the children alive. The Lua registry
// keeps that userdata alive while the hook is acquired or has requests in flight.
// Threads:   one worker.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lua/hookable.h"
#include "lua/stack.h"
#include "proxy/route/route_factory.h"

namespace kvferry::lua {

class WorkerState;

inline constexpr const char* kNativeHookType = "mcp.native_route";

/// A native route as a script describes it, apart from its children.
struct NativeOptions {
  route::RouteSpec spec;
  route::SharedBucket shared_bucket;  // Null unless a rate limit is global.
  local::NearSpace near_space;
  bool limits_redis = false;  // It is a limit on the lifetime of Redis keys.
  /// The user counter of each route::RouteEvent, or 0 if the event is not counted.
  std::array<std::uint32_t, route::kRouteEvents> counters{};
};

class NativeHook final : public Hookable, public call::ReplySink, private route::RouteHost {
 public:
  /// `state` must outlive the hook. Set `options` and add the children, then call build().
  explicit NativeHook(WorkerState& state);
  ~NativeHook() override;

  // Construction. The caller must keep the children alive.
  NativeOptions options;
  void set_name(std::string_view name) { name_ = name; }
  /// `hookable` is null for pools and the embedded store.
  void add_child(const route::RouteChild& child, Hookable* hookable);
  std::size_t child_count() const { return children_.size(); }
  /// Builds the route of `options`. Returns false if this worker cannot provide its kind.
  bool build();

  /// Returns this route as a child for other routes. The result is empty before build().
  const route::RouteChild* child() const { return &own_; }

  // Hookable
  using Hookable::send;
  void send(call::Call& call, const memcache::Request& request) override;
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override;
  bool is_native() const override { return true; }
  ForwardTarget forward_target(const memcache::Request& request) override;
  void acquire() override;
  void release() override;

  // call::ReplySink
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override;

 private:
  call::Target* next_target(const redis::Command& /*command*/, std::string_view /*key*/) override {
    return route_.get();
  }

  // route::RouteHost
  void on_logged_reply(const request::RouteReply& reply, const request::RouteRequest& request,
                       int client_fd) override;
  void count(route::RouteEvent event) override;
  void on_lingering() override;
  void on_lingered() override;
  void on_kept(std::size_t bytes) override;
  void on_dropped(std::size_t bytes) override;
  void hold() override;
  void let_go() override;

  struct Child {
    route::RouteChild route;
    Hookable* hookable = nullptr;   // Null for pools and the embedded store.
    pool::McpPool* pool = nullptr;  // Set for a pool whose replies need no logging.
  };

  void watch_logged_pools();
  route::RouteSetup setup();

  WorkerState& state_;
  std::string name_ = "anonymous";
  std::vector<Child> children_;
  std::vector<std::unique_ptr<call::Target>> watchers_;
  std::unique_ptr<route::NativeRoute> route_;
  route::RouteChild own_;
  std::uint32_t acquired_ = 0;
  std::uint32_t references_ = 0;
};

/// Returns null if the value is not a native route.
NativeHook* native_hook_at(lua_State* lua, int index);
/// Adds the type, and mcp.bridge, to the table at the top of the stack.
void define_native_routes(lua_State* lua);
/// Pushes the table that the route library is given: `route(kind, fields)` makes a native route.
void push_native_functions(lua_State* lua);
/// Pushes the two functions that the route library is given while the configuration is checked:
/// `warning_of(kind, child_count)` returns the text of route::route_warning(), or nil.
/// `cache_need_of(kind, same_data)` returns the `harm` and `for_data` of a config::CacheNeed, or
/// nil.
void push_route_checks(lua_State* lua);

}  // namespace kvferry::lua

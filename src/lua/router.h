// Router selects a generator or native route by command and key prefix, without running Lua.
// A generator runs a script's route function, and a native route is one that is written in C++.
//
// Source:  docs/reference/routelib.md, "Routers".
// Threads: one worker.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "lua/generator.h"
#include "lua/hookable.h"
#include "lua/redis_hooks.h"
#include "proxy/fanout/redis_divider.h"

namespace kvferry::lua {

inline constexpr const char* kRouterType = "mcp.router";
inline constexpr std::size_t kSeparatorBytesMax = 5;

/// Defines the part of a key that a router matches.
struct PrefixRule {
  bool is_anchored = false;  // The key must begin with `start`.
  bool is_longest = false;   // The longest matching prefix wins, and `stop` is not used.
  std::string start = "/";
  std::string stop = "/";

  /// Returns that part of `key`, or an empty text if it has none.
  std::string_view find(std::string_view key) const;
};

/// Removes a prefix from the keys of a Redis request before its function receives it.
class RedisStripper final : public route::RoutingTarget {
 public:
  /// `hooks` must outlive this object.
  RedisStripper(std::string prefix, const RedisAttachments& hooks);

  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override;

 private:
  std::string prefix_;
  const RedisAttachments& hooks_;
};

class Router final : public Hookable, private fanout::RedisTargetChooser {
 public:
  /// The target of each command, which is null if there is none.
  struct CommandMap {
    std::array<Hookable*, memcache::kCommandCount> by_command{};
    Hookable* for_storage = nullptr;          // CMD_ANY_STORAGE.
    RedisAttachments redis;                   // For Redis clients.
    std::unique_ptr<RedisStripper> stripper;  // If set, it removes the matched prefix.

    Hookable* find(memcache::Command command) const;
  };

  /// `state` must outlive the router.
  explicit Router(WorkerState& state);
  ~Router() override;

  // Configuration. The caller must keep the userdata of the targets alive.
  PrefixRule rule;
  CommandMap commands;
  Hookable* fallback = nullptr;
  Hookable* redis_fallback = nullptr;  // The fallback for Redis clients.
  /// Returns the targets for the keys with the prefix `text`, and adds an empty entry if it is new.
  CommandMap& prefix(std::string_view text);
  /// Makes each map entry remove its prefix from the keys of Redis requests.
  void strip();

  // Hookable
  using Hookable::send;
  void send(call::Call& call, const memcache::Request& request) override;
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override;
  bool is_native() const override { return true; }
  ForwardTarget forward_target(const memcache::Request& request) override;
  void acquire() override;
  void release() override;

 private:
  struct TextHash {
    using is_transparent = void;  // NOLINT(readability-identifier-naming): the library's name.
    std::size_t operator()(std::string_view text) const {
      return std::hash<std::string_view>{}(text);
    }
  };

  call::Target* next_target(const redis::Command& command, std::string_view key) override {
    return find_way(command, key);
  }

  // fanout::RedisTargetChooser
  call::Target* find_way(const redis::Command& command, std::string_view key) override;
  void list_ways(const redis::Command& command, std::vector<call::Target*>& targets) override;

  const CommandMap* find_map(std::string_view key) const;
  Hookable* select(const memcache::Request& request) const;
  template <typename Visit>
  void for_each(Visit visit);

  WorkerState& state_;
  fanout::RedisDivider divider_;
  std::unordered_map<std::string, CommandMap, TextHash, std::equal_to<>> map_;
  std::vector<std::size_t> sizes_;  // Lengths of the map's prefixes, longest first.
  std::uint32_t acquired_ = 0;
};

/// Returns null if the value is not a router.
Router* router_at(lua_State* lua, int index);
/// Adds mcp.router_new and the type to the table at the top of the stack.
void define_router(lua_State* lua);

}  // namespace kvferry::lua

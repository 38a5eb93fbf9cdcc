// Router: picks a generator or native route by the command and by a part of the key, without
// running Lua.
//
// Source: docs/lua.md, "Routers". Threads: one worker.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "fanout/redis_divider.h"
#include "lua/generator.h"
#include "lua/hookable.h"
#include "lua/redis_hooks.h"

namespace kvferry::lua {

inline constexpr const char* kRouterType = "mcp.router";
inline constexpr std::size_t kSeparatorBytesMax = 5;

/// Which part of a key a router looks at.
struct PrefixRule {
  bool is_anchored = false;  // The key must begin with `start`.
  bool is_longest = false;   // Any beginning; of several the longest counts. No end is looked for.
  std::string start = "/";
  std::string stop = "/";

  /// Empty when the key has none.
  std::string_view find(std::string_view key) const;
};

/// Takes a beginning off the keys of what clients of Redis ask, before functions get it.
class RedisStripper final : public route::RoutingTarget {
 public:
  /// `hooks` outlives it.
  RedisStripper(std::string prefix, const RedisAttachments& hooks);

  void serve(call::Call& call, const request::RedisAsk& ask) override;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override;

 private:
  std::string prefix_;
  const RedisAttachments& hooks_;
};

class Router final : public Hookable, private fanout::RedisWays {
 public:
  /// What serves each command; null where there is none.
  struct CommandMap {
    std::array<Hookable*, memcache::kCommandCount> by_command{};
    Hookable* for_storage = nullptr;          // CMD_ANY_STORAGE.
    RedisAttachments redis;                   // For clients of Redis.
    std::unique_ptr<RedisStripper> stripper;  // Not null: keys lose what led them here.

    Hookable* find(memcache::Command command) const;
  };

  explicit Router(WorkerState& state);
  ~Router() override;

  // Configuration; the userdata of what it names is kept alive by the caller.
  PrefixRule rule;
  CommandMap commands;
  Hookable* fallback = nullptr;
  Hookable* redis_fallback = nullptr;  // The same for clients of Redis.
  CommandMap& prefix(std::string_view text);
  /// Keys of clients of Redis lose what led them to their entry of the map.
  void strip();

  // Hookable
  using Hookable::send;
  void send(call::Call& call, const memcache::Request& request) override;
  void serve(call::Call& call, const request::RedisAsk& ask) override;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override;
  bool is_native() const override { return true; }
  Passage passage(const memcache::Request& request) override;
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

  // fanout::RedisWays
  call::Target* find_way(const redis::Command& command, std::string_view key) override;
  void list_ways(const redis::Command& command, std::vector<call::Target*>& targets) override;

  const CommandMap* find_map(std::string_view key) const;
  Hookable* select(const memcache::Request& request) const;
  template <typename Visit>
  void for_each(Visit visit);

  WorkerState& state_;
  fanout::RedisDivider divider_;
  std::unordered_map<std::string, CommandMap, TextHash, std::equal_to<>> map_;
  std::vector<std::size_t> sizes_;  // Of the texts in it, longest first.
  std::uint32_t acquired_ = 0;
};

/// Null when it is none.
Router* router_at(lua_State* lua, int index);
/// Adds mcp.router_new and the type to the table at the top of the stack.
void define_router(lua_State* lua);

}  // namespace kvferry::lua

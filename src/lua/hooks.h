// Hooks selects the script function for a request, by its command and its listener's tag.
//
//   hook of (command, tag)  else  hook of (command, no tag)  else  the local server
//
// While scripts have pools, the local server holds only some of the keys. A listener with hooks
// then refuses flush_all and similar commands, because their success would mislead the client.
//
// redis_hooks.h has the rules for Redis clients.
//
// A hook is a route that a script has attached to a command with mcp.attach. A tag is the name by
// which a script selects listeners.
//
// Threads: one worker.
#pragma once

#include <array>
#include <bitset>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/call/call.h"
#include "core/call/target.h"
#include "core/net/loop.h"
#include "lua/hookable.h"
#include "lua/passed_gets.h"
#include "lua/redis_hooks.h"
#include "lua/script_stats.h"
#include "proxy/route/order/client_order.h"

namespace kvferry::lua {

inline constexpr std::size_t kTagBytesMax = 8;

/// A hook that a load has attached, and that is not active yet.
struct StagedHook {
  std::string tag;
  memcache::Command command = memcache::Command::Unknown;
  Hookable* target = nullptr;
};

/// The same for Redis clients.
struct StagedRedisHook {
  std::string tag;
  RedisCommandSelector selector;
  RedisHook hook;
};

/// What the pools of a load require of the hooks.
struct PoolTraits {
  bool has_pools = false;
  bool has_depth_limits = false;  // Some backend has a depth limit.

  void add(const PoolTraits& other) {
    has_pools = has_pools || other.has_pools;
    has_depth_limits = has_depth_limits || other.has_depth_limits;
  }
};

/// One worker's share of the limits on requests in flight.
struct RequestLimits {
  std::uint32_t active_max = 0;        // 0: none.
  std::uint64_t buffer_bytes_max = 0;  // 0: none.
};

/// Maps pub/sub channel prefixes to pools, as mcp.channel_pool sets them. The pools must outlive
/// it.
class ChannelPools {
 public:
  /// Assigns the channels with this prefix to `pool`, replacing an earlier entry for the prefix.
  void put(std::string_view beginning, call::Target& pool);
  /// Returns the pool with the longest prefix of `channel`, or null.
  call::Target* find(std::string_view channel) const;
  bool is_empty() const { return entries_.empty(); }

 private:
  struct Entry {
    std::string beginning;
    call::Target* pool;
  };
  std::vector<Entry> entries_;  // The longest first.
};

class Hooks {
 public:
  /// `local` is the embedded store, which serves the commands that have no hook.
  /// All arguments must outlive this object.
  Hooks(net::Loop& loop, call::CallPool& calls, call::Target& local, ScriptStats& stats);
  ~Hooks();
  Hooks(const Hooks&) = delete;
  Hooks& operator=(const Hooks&) = delete;

  /// Returns the target for listeners with `tag`, which may be empty. It lives as long as this
  /// object.
  call::Target& target(const std::string& tag);
  /// Returns the keyless commands that listeners with `tag` must send to their target.
  std::bitset<memcache::kCommandCount> keyless(const std::string& tag);

  /// Returns the keyless commands that the target of `tag` refuses, and that a session must
  /// therefore not run itself.
  std::bitset<memcache::kCommandCount> refused(const std::string& tag);

  /// Returns the active Redis hooks for listeners with `tag`.
  const RedisHooks& redis_hooks(const std::string& tag);

  /// Activates the staged hooks in order, and releases those that they replace. Other hooks stay.
  /// `pools` describes the load. It applies until the next load, and after that for as long as one
  /// of these hooks stays attached.
  void apply(const std::vector<StagedHook>& staged, const std::vector<StagedRedisHook>& redis,
             const PoolTraits& pools);
  /// Sets the pools for pub/sub channels, which apply regardless of the hooks.
  void set_channels(ChannelPools channels) { channels_ = std::move(channels); }
  bool has_channels() const { return !channels_.is_empty(); }
  void set_limits(const RequestLimits& limits) { limits_ = limits; }
  const RequestLimits& limits() const { return limits_; }
  /// Returns true while buffered values and replies are within their memory limit.
  bool has_buffer_room() const {
    return limits_.buffer_bytes_max == 0 || stats_.buffer_bytes.get() <= limits_.buffer_bytes_max;
  }
  /// Orders the requests of Redis clients for the native routes.
  route::ClientOrder& order() { return order_; }
  /// Releases all hooks.
  void clear();

 private:
  class TagTarget;
  using Table = std::array<Hookable*, memcache::kCommandCount>;

  TagTarget& find_target(const std::string& tag);
  void update_traits(const PoolTraits& of_load);
  void rebuild();
  call::Target* channel_pool_of(const request::RedisCommandOrBlock& ask) const;
  void send_each_key(call::Call& call, const redis::Request& request, Hookable& hook);
  void send_wide(call::Call& call, const memcache::Request& request, Hookable& hook,
                 call::Target& target);

  call::CallPool& calls_;
  call::Target& local_;
  ScriptStats& stats_;
  PassedGets passed_gets_;
  route::ClientOrder order_;
  RequestLimits limits_;
  std::map<std::string, Table> tables_;  // As attached, by tag.
  std::map<std::string, RedisAttachments> redis_attached_;
  ChannelPools channels_;
  std::map<const Hookable*, PoolTraits> traits_by_hook_;  // From the loads that attached it.
  PoolTraits traits_;  // The union over the last load and all attached hooks.
  std::map<std::string, std::unique_ptr<TagTarget>> targets_;
};

}  // namespace kvferry::lua

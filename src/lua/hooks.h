// Hooks: which function of a script gets a request: by command, and by the tag of the listener.
//
//   hook of (command, tag)  else  hook of (command, no tag)  else  the local server
//
// While scripts have pools, the local server holds only some of the keys. A listener with hooks
// then refuses flush_all and similar commands, because their success would mislead the client.
//
// For clients of Redis see redis_hooks.h.
//
// Threads: one worker.
#pragma once

#include <array>
#include <bitset>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "call/call.h"
#include "call/target.h"
#include "lua/channel_pools.h"
#include "lua/hookable.h"
#include "lua/passed_gets.h"
#include "lua/redis_hooks.h"
#include "lua/script_stats.h"
#include "net/loop.h"

namespace kvferry::lua {

inline constexpr std::size_t kTagBytesMax = 8;

/// A hook that a load has attached and that is not in force yet. Command Unknown stands for all;
/// see `is_storage_only`.
struct StagedHook {
  std::string tag;
  memcache::Command command = memcache::Command::Unknown;
  Hookable* target = nullptr;
};

/// The same for clients of Redis.
struct StagedRedisHook {
  std::string tag;
  RedisCover cover;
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

/// What limits requests that are under way; shared out to workers.
struct RequestLimits {
  std::uint32_t active_max = 0;        // 0: none.
  std::uint64_t buffer_bytes_max = 0;  // 0: none.
};

class Hooks {
 public:
  /// `local` is the embedded store, which serves the commands that have no hook.
  Hooks(net::Loop& loop, call::CallPool& calls, call::Target& local, ScriptStats& stats);
  ~Hooks();
  Hooks(const Hooks&) = delete;
  Hooks& operator=(const Hooks&) = delete;

  /// The target of listeners with `tag`; "" for those without. Lives as long as the hooks.
  call::Target& target(const std::string& tag);
  /// Commands without a key that listeners with `tag` are to send to their target.
  std::bitset<memcache::kCommandCount> keyless(const std::string& tag);

  /// Commands without a key that the target of `tag` refuses, and that a session must therefore
  /// not run itself.
  std::bitset<memcache::kCommandCount> refused(const std::string& tag);

  /// The hooks of Redis commands that are in force for listeners with `tag`.
  const RedisHooks& redis_hooks(const std::string& tag);

  /// Puts staged hooks in force, in order; what they replace is released, what no hook of them
  /// names stays. `pools` describes the load. It holds until the next load, and after that for as
  /// long as one of these hooks stays attached.
  void apply(const std::vector<StagedHook>& staged, const std::vector<StagedRedisHook>& redis,
             const PoolTraits& pools);
  /// Where clients of Redis publish and subscribe, whatever is attached.
  void set_channels(ChannelPools channels) { channels_ = std::move(channels); }
  bool has_channels() const { return !channels_.is_empty(); }
  void set_limits(const RequestLimits& limits) { limits_ = limits; }
  const RequestLimits& limits() const { return limits_; }
  /// Whether values and replies may still be kept.
  bool has_buffer_room() const {
    return limits_.buffer_bytes_max == 0 || stats_.buffer_bytes.get() <= limits_.buffer_bytes_max;
  }
  /// Lets go of everything.
  void clear();

 private:
  class TagTarget;
  using Table = std::array<Hookable*, memcache::kCommandCount>;

  TagTarget& find_target(const std::string& tag);
  void update_traits(const PoolTraits& of_load);
  void rebuild();
  call::Target* channel_pool_of(const request::RedisAsk& ask) const;
  void send_each_key(call::Call& call, const redis::Request& request, Hookable& hook);
  void send_wide(call::Call& call, const memcache::Request& request, Hookable& hook,
                 call::Target& target);

  call::CallPool& calls_;
  call::Target& local_;
  ScriptStats& stats_;
  PassedGets passed_gets_;
  RequestLimits limits_;
  std::map<std::string, Table> tables_;  // As attached, by tag.
  std::map<std::string, RedisAttachments> redis_attached_;
  ChannelPools channels_;
  std::map<const Hookable*, PoolTraits> traits_by_hook_;  // Those of the loads that attached it.
  PoolTraits traits_;  // Of the last load and of all attached hooks.
  std::map<std::string, std::unique_ptr<TagTarget>> targets_;
};

}  // namespace kvferry::lua

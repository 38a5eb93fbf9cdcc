#include "lua/hooks.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "core/call/wide_get.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/request/redis_answers.h"
#include "core/request/route_command.h"
#include "proxy/fanout/redis_parts.h"
#include "proxy/fanout/split_get.h"

namespace kvferry::lua {

using call::Call;
using memcache::Command;

namespace {

constexpr std::string_view kOutOfMemoryLine = "SERVER_ERROR out of memory\r\n";
constexpr std::string_view kActiveLimitLine = "SERVER_ERROR active request limit reached\r\n";
constexpr std::string_view kRedisOutOfMemory = "OVERLOAD kvferry: buffer memory limit reached";
constexpr std::string_view kRedisActiveLimit = "OVERLOAD kvferry: active request limit reached";
constexpr std::string_view kNoExecRoute =
    "ERR kvferry: no route for transactions: nothing is attached to EXEC";
constexpr std::string_view kNoFlushRoute =
    "ERR kvferry: no route for this command, and the embedded store has only some of the keys; "
    "attach it with mcp.attach, or flush the servers";

/// Clients expect these to reach every server that holds their keys.
constexpr std::array kWholeCacheCommands = {Command::FlushAll, Command::Verbosity,
                                            Command::CacheMemlimit, Command::LruCrawler};

/// Whether `ask` is FLUSHALL or FLUSHDB, or a transaction that contains one.
bool has_redis_flush(const request::RedisCommandOrBlock& ask) {
  if (!ask.is_block()) {
    return ask.command().has(redis::Trait::Flushes);
  }
  request::RouteCommand whole;
  whole.borrow(ask);
  request::RouteCommand queued;
  for (std::size_t i = 0; i < whole.queued().size(); ++i) {
    whole.show_queued(i, queued);
    if (queued.command().has(redis::Trait::Flushes)) {
      return true;
    }
  }
  return false;
}

}  // namespace

/// The target of all listeners with one tag.
class Hooks::TagTarget final : public route::RoutingTarget {
 public:
  explicit TagTarget(Hooks& hooks) : hooks_(hooks) {}

  using RoutingTarget::send;
  void send(Call& call, const memcache::Request& request) override {
    Hookable* hook = table_[static_cast<std::size_t>(request.command)];
    if (hook == nullptr) {
      if (refused_[static_cast<std::size_t>(request.command)]) [[unlikely]] {
        call::answer(call, "ERROR\r\n", memcache::ReplyCode::Error);
      } else {
        hooks_.local_.send(call, request);
      }
      return;
    }
    if (request.key_count > 1) [[unlikely]] {
      hooks_.send_wide(call, request, *hook, *this);
      return;
    }
    ScriptStats& stats = hooks_.stats_;
    if (hooks_.limits_.active_max != 0 && stats.active.get() >= hooks_.limits_.active_max) {
      call::fail(call, kActiveLimitLine, call::not_sent(call::FailureKind::Overload));
      return;
    }
    if (!hooks_.has_buffer_room() && memcache::has_value(request.command)) {
      call::fail(call, kOutOfMemoryLine, call::not_sent(call::FailureKind::Overload));
      return;
    }
    stats.requests.add(1);
    stats.commands[static_cast<std::size_t>(request.command)].add(1);
    hook->send(call, request);
  }
  void serve(Call& call, const request::RedisCommandOrBlock& ask) override {
    hooks_.order_.send(call, ask, entrance_);
  }
  call::RedisPinPtr pin(Call& call, const redis::Request& request, call::PinUse use) override {
    return hooks_.order_.order_pin(RoutingTarget::pin(call, request, use));
  }
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override;

  void set_table(const Table& table);
  const std::bitset<memcache::kCommandCount>& refused() const { return refused_; }
  const Table& table() const { return table_; }
  RedisHooks& redis_hooks() { return redis_hooks_; }

 private:
  /// Takes the Redis requests whose turn has come.
  class Entrance final : public route::RoutingTarget {
   public:
    explicit Entrance(TagTarget& owner) : owner_(owner) {}
    void serve(Call& call, const request::RedisCommandOrBlock& ask) override {
      owner_.run_hook(call, ask);
    }

   private:
    TagTarget& owner_;
  };

  call::Target* next_target(const redis::Command& command, std::string_view key) override;
  void run_hook(Call& call, const request::RedisCommandOrBlock& ask);

  Hooks& hooks_;
  route::ClientOrder::Next entrance_ = std::make_shared<Entrance>(*this);
  Table table_{};
  std::bitset<memcache::kCommandCount> refused_;  // These have no hook in `table_`.
  RedisHooks redis_hooks_;
};

void Hooks::TagTarget::set_table(const Table& table) {
  table_ = table;
  refused_.reset();
  if (!hooks_.traits_.has_pools ||
      std::ranges::all_of(table, [](const Hookable* hook) { return hook == nullptr; })) {
    return;
  }
  for (const Command command : kWholeCacheCommands) {
    table_[static_cast<std::size_t>(command)] = nullptr;
    refused_.set(static_cast<std::size_t>(command));
  }
}

void Hooks::TagTarget::run_hook(Call& call, const request::RedisCommandOrBlock& ask) {
  if (call::Target* const pool = hooks_.channel_pool_of(ask)) [[unlikely]] {
    hooks_.stats_.requests.add(1);
    ask.send(call, *pool);
    return;
  }
  const RedisHook hook = redis_hooks_.find(ask);
  if (hook.target == nullptr) {
    if (hooks_.traits_.has_pools && !redis_hooks_.is_empty() && has_redis_flush(ask)) [[unlikely]] {
      request::refuse_redis(call, kNoFlushRoute);
    } else {
      ask.send(call, hooks_.local_);
    }
    return;
  }
  if (ask.is_block() && !hook.target->is_native() && redis_hooks_.find_exec().target == nullptr) {
    request::refuse_redis(call, kNoExecRoute);
    return;
  }
  ScriptStats& stats = hooks_.stats_;
  if (hooks_.limits_.active_max != 0 && stats.active.get() >= hooks_.limits_.active_max) {
    request::refuse_redis(call, kRedisActiveLimit, call::FailureKind::Overload);
    return;
  }
  if (!hooks_.has_buffer_room()) {
    request::refuse_redis(call, kRedisOutOfMemory, call::FailureKind::Overload);
    return;
  }
  stats.requests.add(1);
  if (hook.is_split && !ask.is_block()) {
    hooks_.send_each_key(call, *ask.request, *hook.target);
  } else {
    hook.target->serve(call, ask);
  }
}

std::string_view Hooks::TagTarget::join(const redis::Request& request, call::BlockPlace& place) {
  RedisHook hook = redis_hooks_.find_exec();
  if (hook.target == nullptr) {
    hook = redis_hooks_.find(request::RedisCommandOrBlock(request));
  }
  if (hook.target != nullptr) {
    return hook.target->join(request, place);
  }
  return hooks_.local_.join(request, place);
}

call::Target* Hooks::TagTarget::next_target(const redis::Command& command, std::string_view key) {
  if (&command == &request::publish_command()) {
    if (call::Target* const pool = hooks_.channels_.find(key)) {
      return pool;
    }
  }
  const RedisHook hook = redis_hooks_.find(command);
  return hook.target != nullptr ? hook.target : &hooks_.local_;
}

/// Returns the pool that a script has set for the channel to which `ask` publishes. Returns null if
/// there is none, or if `ask` does not publish.
call::Target* Hooks::channel_pool_of(const request::RedisCommandOrBlock& ask) const {
  if (channels_.is_empty() || ask.is_block()) [[likely]] {
    return nullptr;
  }
  const bool publishes = ask.command().has(redis::Trait::Publishes);
  return publishes && ask.request->args.size() > 1 ? channels_.find(ask.request->args[1]) : nullptr;
}

void ChannelPools::put(std::string_view beginning, call::Target& pool) {
  std::erase_if(entries_, [&](const Entry& entry) { return entry.beginning == beginning; });
  const auto place = std::ranges::find_if(
      entries_, [&](const Entry& entry) { return entry.beginning.size() < beginning.size(); });
  entries_.insert(place, Entry{.beginning = std::string(beginning), .pool = &pool});
}

call::Target* ChannelPools::find(std::string_view channel) const {
  const auto found = std::ranges::find_if(
      entries_, [&](const Entry& entry) { return channel.starts_with(entry.beginning); });
  return found == entries_.end() ? nullptr : found->pool;
}

Hooks::Hooks(net::Loop& loop, call::CallPool& calls, call::Target& local, ScriptStats& stats)
    : calls_(calls),
      local_(local),
      stats_(stats),
      passed_gets_(loop, calls, stats),
      order_(loop, calls.budget()) {}

Hooks::~Hooks() {
  clear();
}

/// Sends a multi-key get. If a limit would refuse some of its keys, it is split by key.
void Hooks::send_wide(Call& call, const memcache::Request& request, Hookable& hook,
                      call::Target& target) {
  const bool is_within_limits =
      limits_.active_max == 0 || stats_.active.get() + request.key_count <= limits_.active_max;
  if (!is_within_limits || !passed_gets_.start(call, request, hook)) {
    // A depth limit admits or refuses a batch as a whole. If the keys came in several batches, the
    // later ones would be refused because of the earlier ones.
    const std::uint32_t window_keys = traits_.has_depth_limits ? UINT32_MAX : call::kGetWindowKeys;
    fanout::SplitGet::start(calls_, call, request, target, window_keys,
                            fanout::SplitGet::ErrorForm::ForEachKey);
  }
}

/// Splits a multi-key command that pools can divide into one command for each key.
void Hooks::send_each_key(Call& call, const redis::Request& request, Hookable& hook) {
  if (!fanout::RedisParts::start_each_key(calls_, call, request, hook)) {
    hook.serve(call, request::RedisCommandOrBlock(request));
  }
}

Hooks::TagTarget& Hooks::find_target(const std::string& tag) {
  auto& target = targets_[tag];
  if (target == nullptr) {
    target = std::make_unique<TagTarget>(*this);
    rebuild();
  }
  return *target;
}

call::Target& Hooks::target(const std::string& tag) {
  return find_target(tag);
}

const RedisHooks& Hooks::redis_hooks(const std::string& tag) {
  return find_target(tag).redis_hooks();
}

std::bitset<memcache::kCommandCount> Hooks::keyless(const std::string& tag) {
  target(tag);
  const Table& table = targets_[tag]->table();
  std::bitset<memcache::kCommandCount> commands;
  for (const Command command : {Command::Version, Command::Stats, Command::Quit, Command::Watch}) {
    commands[static_cast<std::size_t>(command)] =
        table[static_cast<std::size_t>(command)] != nullptr;
  }
  return commands;
}

std::bitset<memcache::kCommandCount> Hooks::refused(const std::string& tag) {
  return find_target(tag).refused();
}

void Hooks::apply(const std::vector<StagedHook>& staged, const std::vector<StagedRedisHook>& redis,
                  const PoolTraits& pools) {
  for (const StagedHook& hook : staged) {
    Hookable*& place = tables_[hook.tag][static_cast<std::size_t>(hook.command)];
    hook.target->acquire();
    traits_by_hook_[hook.target].add(pools);
    if (Hookable* before = std::exchange(place, hook.target)) {
      before->release();
    }
  }
  for (const StagedRedisHook& each : redis) {
    each.hook.target->acquire();
    traits_by_hook_[each.hook.target].add(pools);
    if (Hookable* const before = redis_attached_[each.tag].put(each.selector, each.hook)) {
      before->release();
    }
  }
  update_traits(pools);
  rebuild();
}

void Hooks::update_traits(const PoolTraits& of_load) {
  std::set<const Hookable*> attached;
  for (const auto& [tag, table] : tables_) {
    attached.insert(table.begin(), table.end());
  }
  for (const auto& [tag, attachments] : redis_attached_) {
    for (const RedisAttachments::Entry& entry : attachments.entries()) {
      attached.insert(entry.hook.target);
    }
  }
  std::erase_if(traits_by_hook_,
                [&](const auto& entry) { return !attached.contains(entry.first); });
  traits_ = of_load;
  for (const auto& [hook, traits] : traits_by_hook_) {
    traits_.add(traits);
  }
}

void Hooks::rebuild() {
  const Table untagged = tables_[""];
  for (auto& [tag, target] : targets_) {
    Table table = untagged;
    const auto own = tables_.find(tag);
    for (std::size_t i = 0; own != tables_.end() && i < table.size(); ++i) {
      table[i] = own->second[i] != nullptr ? own->second[i] : table[i];
    }
    target->set_table(table);
    static const RedisAttachments kNothing;
    const auto own_redis = redis_attached_.find(tag);
    target->redis_hooks().build(
        own_redis == redis_attached_.end() || tag.empty() ? kNothing : own_redis->second,
        redis_attached_[""]);
  }
}

void Hooks::clear() {
  for (auto& [tag, table] : tables_) {
    for (Hookable*& hook : table) {
      if (hook != nullptr) {
        std::exchange(hook, nullptr)->release();
      }
    }
  }
  for (auto& [tag, attached] : redis_attached_) {
    for (const RedisAttachments::Entry& entry : attached.take()) {
      entry.hook.target->release();
    }
  }
  update_traits({});
  rebuild();
}

}  // namespace kvferry::lua

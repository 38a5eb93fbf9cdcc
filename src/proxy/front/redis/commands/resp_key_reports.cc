// KVFERRY HOTKEYS and KVFERRY BIGKEYS.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <fmt/format.h>
#include <optional>
#include <string>
#include <string_view>

#include "core/acl/selector.h"
#include "core/acl/user.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "proxy/front/redis/commands/resp_handlers.h"
#include "proxy/front/redis/resp_access.h"
#include "proxy/observe/key_tracker.h"
#include "proxy/observe/sampler.h"

namespace kvferry::front {
namespace {

/// The arguments `[pool] [count]`.
struct KeyReportQuery {
  const observe::KeyTracker& tracker;
  std::string_view pool;  // Empty: all pools.
  std::size_t count = 0;
};

/// Writes an error and returns nothing if the report cannot be made.
std::optional<KeyReportQuery> read_key_report_query(const CommandContext& context, CommandArgs args,
                                                    resp::ReplyWriter& reply) {
  const observe::Sampler* const sampler = context.service.sampler();
  if (sampler == nullptr || sampler->tracker() == nullptr) {
    reply.error("ERR kvferry: keys are not tracked; set kvferry: hot_keys: sampling");
    return std::nullopt;
  }
  CommandArgs rest = args.subspan(2);
  std::optional<std::size_t> count = observe::kReportedKeysDefault;
  const bool has_count =
      rest.size() > 1 ||
      (rest.size() == 1 && rest[0].find_first_not_of("-0123456789") == std::string_view::npos);
  if (has_count) {
    count = observe::parse_report_count(rest.back());
    rest = rest.first(rest.size() - 1);
  }
  if (!count || rest.size() > 1) {
    reply.error(fmt::format("ERR kvferry: the arguments are [pool] [count from 1 to {}]",
                            observe::kReportedKeysMax));
    return std::nullopt;
  }
  const Reach reach = context.reach();
  const std::string_view usual = reach.is_total() ? std::string_view() : sampler->pool();
  const std::string_view pool = rest.empty() || rest[0].empty() ? usual : rest[0];
  if (pool != usual &&
      !(reach.has(pool) && sampler->tracker()->pools().contains(std::string(pool)))) {
    reply.error(fmt::format("ERR kvferry: no listener serves a pool '{}'; leave it out to see all",
                            observe::escape_key(pool)));
    return std::nullopt;
  }
  return KeyReportQuery{.tracker = *sampler->tracker(), .pool = pool, .count = *count};
}

/// A user who is confined to some keys or to one pool must not learn the names of other keys.
bool may_see_key_names(const acl::User& user) {
  return user.additions().pool.empty() &&
         std::ranges::any_of(user.selectors(), &acl::Selector::may_read_all_keys);
}

/// Opens the map of one key, whose last three fields the caller writes.
void begin_key_map(const CommandContext& context, std::string_view pool,
                   const std::optional<std::string>& name, std::uint64_t hash,
                   resp::ReplyWriter& reply) {
  reply.map(6);
  reply.bulk("pool");
  reply.bulk(pool);
  reply.bulk("key");
  if (name && may_see_key_names(context.access.user())) {
    reply.bulk(*name);
  } else {
    reply.null();
  }
  reply.bulk("key_hash");
  reply.bulk(observe::hash_text(hash));
}

void kvferry_hot_keys(const CommandContext& context, CommandArgs args, resp::ReplyWriter& reply) {
  const auto query = read_key_report_query(context, args, reply);
  if (!query) {
    return;
  }
  const auto keys = query->tracker.hot_keys(query->pool, query->count, context.worker.loop.now());
  reply.array(keys.size());
  for (const observe::HotKey& key : keys) {
    begin_key_map(context, key.pool, key.name, key.hash, reply);
    reply.bulk("requests_per_second");
    reply.bulk(fmt::format("{:.1f}", key.requests_per_second));
    reply.bulk("share");
    reply.bulk(fmt::format("{:.4f}", key.share));
    reply.bulk("samples");
    reply.integer(static_cast<std::int64_t>(key.samples));
  }
}

void kvferry_big_keys(const CommandContext& context, CommandArgs args, resp::ReplyWriter& reply) {
  const auto query = read_key_report_query(context, args, reply);
  if (!query) {
    return;
  }
  const auto keys = query->tracker.big_keys(query->pool, query->count);
  reply.array(keys.size());
  for (const observe::BigKey& key : keys) {
    begin_key_map(context, key.pool, key.name, key.size.hash, reply);
    reply.bulk("bytes");
    reply.integer(static_cast<std::int64_t>(key.size.bytes));
    reply.bulk("command");
    reply.bulk(key.size.command);
    reply.bulk("age_seconds");
    reply.integer(observe::age_of(key, context.worker.loop.now()).count());
  }
}

constexpr CommandHandler kKeyReportHandlers[] = {
    {redis::Id::KvferryBigkeys, kvferry_big_keys},
    {redis::Id::KvferryHotkeys, kvferry_hot_keys},
};

}  // namespace

std::span<const CommandHandler> key_report_handlers() {
  return kKeyReportHandlers;
}

}  // namespace kvferry::front

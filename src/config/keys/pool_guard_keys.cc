// Keys of a pool about who may use its servers, and how those are spared.
#include "config/access_reader.h"
#include "config/choices.h"
#include "config/field.h"
#include "config/keys/key_table.h"
#include "config/pool_draft.h"

namespace kvferry::config {
namespace {

using Pool = PoolDraft;

constexpr Key<Pool> kGuardKeys[] = {
    {{.name = "gutter",
      .type = ValueType::Text,
      .most = 256,
      .doc =
          "With `on_down: pool`, the pool that serves the keys of a server for as long as that is "
          "down: another one with the same protocol, or one with `protocol: store`."},
     kOptionField<&backend::PoolOptions::gutter, &backend::GutterOptions::pool>},
    {{.name = "gutter_ttl",
      .type = ValueType::Duration,
      .least = 1,
      .most = 86400000,
      .default_text = "10s",
      .doc =
          "What is written to the pool that `gutter` names lives no longer than this, so that it "
          "is gone before the server fails again."},
     kOptionField<&backend::PoolOptions::gutter, &backend::GutterOptions::ttl>},
    {{.name = "auth_mode",
      .type = ValueType::Enum,
      .default_text = "proxy",
      .doc =
          "Who judges the passwords of Redis clients. proxy: kvferry, by `users` and "
          "`redis_auth`, and it logs in at the servers as itself. passthrough: the servers. Each "
          "user has connections of its own to them, and they say what it may do; `redis_auth` "
          "and `redis_user` are for kvferry's own questions then.",
      .choices = kAuthModeWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::auth_mode>},
    {{.name = "max_user_lanes",
      .type = ValueType::Int,
      .least = 1,
      .most = 100000,
      .default_text = "64",
      .doc =
          "With `auth_mode: passthrough`, how many users may have connections at a time, for each "
          "worker. A further one takes the place of the one that was not used for the longest, "
          "and is refused while all are busy.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::max_user_lanes>},
    {{.name = "info_keyspace",
      .type = ValueType::Enum,
      .default_text = "none",
      .doc = "What `INFO` tells Redis clients of the keys of a pool. none: nothing. "
             "sum: what all servers have together, which they are asked for each "
             "time.",
      .choices = kInfoKeyspaceWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::sums_keyspace>},
    {{.name = "slow_lane",
      .type = ValueType::List,
      .hint = "write a list such as [eval, fcall, sort]",
      .doc =
          "Commands of Redis that take long: a list as that of `deny`. They go to the servers over "
          "connections of their own, so that other clients need not wait behind them. What a "
          "client sends behind one waits for its answer.",
      .scope = Scope::RedisServers},
     {[](Pool& pool, const Value& value, Reader& reader) {
        read_denied_commands(value, reader, options(pool).redis.slow_commands);
      },
      [](const PoolConfig& pool, const Writer& writer) {
        return writer.value(pool.options.redis.slow_commands);
      }}},
    {{.name = "breaker",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc =
          "true: a server that answers less than half of its requests in time gets half of them, "
          "then a quarter, down to one a second for each worker, and more again as it answers. "
          "The others are refused at once."},
     kOptionField<&backend::PoolOptions::has_breaker>},
    {{.name = "connect_rate",
      .type = ValueType::Int,
      .most = 1000000,
      .default_text = "0",
      .doc =
          "Most new connections to the servers of the pool in a second, over all workers, so that "
          "a server which comes back is not met by all at once. Requests wait meanwhile, within "
          "their timeouts. 0: any number."},
     kOptionField<&backend::PoolOptions::connect_rate>},
    {{.name = "flush_delay_us",
      .type = ValueType::Int,
      .most = 1000,
      .default_text = "0",
      .doc =
          "While requests are under way a worker waits for so many microseconds between two looks "
          "at its connections, so that more requests leave together: less work for the servers, "
          "and so much more time for each request. The largest of all pools holds for all."},
     kOptionField<&backend::PoolOptions::flush_delay>},
};

}  // namespace

std::span<const Key<PoolDraft>> pool_guard_keys() {
  return kGuardKeys;
}

}  // namespace kvferry::config

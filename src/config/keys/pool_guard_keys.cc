// The pool keys that restrict access to its servers, and protect them from overload.
#include "config/access_reader.h"
#include "config/choices.h"
#include "config/field.h"
#include "config/keys/durable_keys.h"
#include "config/keys/key_table.h"
#include "config/pools/credentials_reader.h"
#include "config/pools/pool_draft.h"

namespace kvferry::config {
namespace {

using Pool = PoolDraft;

template <auto Member>
YamlValue write_if_durable(const PoolConfig& pool, const Writer& writer) {
  return pool.durable.is_on() ? writer.value(pool.durable.*Member) : YamlValue();
}

constexpr std::array<std::string_view, 3> kOnOverflowWords = {"auto", "flush", "hold"};

template <auto Member>
constexpr Binding<Pool> kDeleteLogField{
    read_field<Pool, &PoolConfig::options, &backend::PoolOptions::delete_log, Member>,
    [](const PoolConfig& pool, const Writer& writer) {
      const backend::DeleteLogOptions& log = pool.options.delete_log;
      const bool is_set = log.is_on() || log.*Member != backend::DeleteLogOptions().*Member;
      return is_set ? writer.value(log.*Member) : YamlValue();
    }};

constexpr Key<Pool> kGuardKeys[] = {
    {{.name = "gutter",
      .type = ValueType::Text,
      .most = 256,
      .doc = "Fallback pool for `on_down: pool`, with the same protocol or `protocol: store`."},
     kOptionField<&backend::PoolOptions::gutter, &backend::GutterOptions::pool>},
    {{.name = "gutter_ttl",
      .type = ValueType::Duration,
      .least = 1,
      .most = 86400000,
      .default_text = "10s",
      .doc = "Maximum lifetime of items written to the gutter."},
     kOptionField<&backend::PoolOptions::gutter, &backend::GutterOptions::ttl>},
    {{.name = "delete_log",
      .type = ValueType::Text,
      .doc =
          "Directory for the deletes that a server has missed, which are replayed before it "
          "serves again. A pool that diverts keys also keeps those keys there. Its default is "
          "`deletes` in `$STATE_DIRECTORY`, or else in `/var/lib/kvferry` if that exists. Without "
          "either, such a pool requires this key."},
     kDeleteLogField<&backend::DeleteLogOptions::directory>},
    {{.name = "delete_log_size",
      .type = ValueType::Bytes,
      .least = 4096,
      .most = std::int64_t{1} << 36,
      .default_text = "16mb",
      .doc = "Maximum size of each log of keys. A full log fails further "
             "diverted writes. After a long outage, each 4mb lengthen the "
             "[settling](../routes.md#a-server-returns) by a second."},
     kDeleteLogField<&backend::DeleteLogOptions::bytes_max>},
    {{.name = "delete_log_overflow",
      .type = ValueType::Enum,
      .default_text = "auto",
      .doc =
          "If a delete log overflows or is damaged, `flush` empties the server, and `hold` keeps "
          "it out until the log file is removed. `auto` is `hold` for Redis without "
          "`on_return: flush`, and otherwise `flush`. In a pool that diverts keys, only `flush` or "
          "`on_return: flush` lets a log overflow.",
      .choices = kOnOverflowWords},
     kDeleteLogField<&backend::DeleteLogOptions::overflow>},
    {{.name = "client_max_age",
      .type = ValueType::Duration,
      .most = 30 * kDayMillis,
      .default_text = "0s",
      .doc = "[Age](../proxy.md#rebalancing-clients) at which a client is closed between two "
             "requests, less up to 20% of jitter; 0s disables it."},
     kPoolField<&PoolConfig::client_max_age>},
    {{.name = "server_auth",
      .type = ValueType::Secret,
      .least = 1,
      .most = 512,
      .doc = "Password for the servers, which clients need not send. `redis_auth` then applies "
             "only to clients. memcached servers need `redis_user` too.",
      .scope = Scope::Servers},
     kPoolField<&PoolConfig::server_auth>},
    {{.name = "server_credentials",
      .type = ValueType::List,
      .hint = "write a list of mappings, each with 'match' and 'password' or 'tls'",
      .doc = "[Logins and certificates](#server-credentials) for individual servers.",
      .scope = Scope::Servers},
     {kNotStored, write_server_credentials}},
    {{.name = "auth_mode",
      .type = ValueType::Enum,
      .default_text = "proxy",
      .doc = "`proxy` checks Redis logins against `users` and `redis_auth`. `passthrough` gives "
             "each user its own connections and lets the servers check, using `redis_auth` only "
             "for kvferry's own requests.",
      .choices = kAuthModeWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::auth_mode>},
    {{.name = "max_user_lanes",
      .type = ValueType::Int,
      .least = 1,
      .most = 100000,
      .default_text = "64",
      .doc = "Maximum `passthrough` users with connections, per worker. A new user evicts the "
             "least recently used, or is refused if all are busy.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::max_user_lanes>},
    {{.name = "info_keyspace",
      .type = ValueType::Enum,
      .default_text = "none",
      .doc = "`sum` makes `INFO` query all servers and add up their keyspaces.",
      .choices = kInfoKeyspaceWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::sums_keyspace>},
    {{.name = "slow_lane",
      .type = ValueType::List,
      .hint = "write a list such as [eval, fcall, sort]",
      .doc = "Slow Redis commands, written as in `allow`, that use separate connections to avoid "
             "head-of-line blocking. The client's later requests wait.",
      .scope = Scope::RedisServers},
     kParsedField<Pool, read_denied_commands, &PoolConfig::options, &backend::PoolOptions::redis,
                  &backend::RedisOptions::slow_commands>},
    {{.name = "breaker",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Circuit breaker. While a server answers under half of its requests in time, its "
             "share keeps halving, down to one per second and worker; the rest are refused."},
     kOptionField<&backend::PoolOptions::has_breaker>},
    {{.name = "connect_rate",
      .type = ValueType::Int,
      .most = 1000000,
      .default_text = "0",
      .doc = "Maximum new server connections per second, over all workers; 0 is unlimited. "
             "Requests wait meanwhile, within their timeouts."},
     kOptionField<&backend::PoolOptions::connect_rate>},
    {{.name = "flush_delay_us",
      .type = ValueType::Int,
      .most = 1000,
      .default_text = "0",
      .doc = "Microseconds that a busy worker waits between event-loop iterations to batch "
             "requests. The largest value of all pools applies."},
     kOptionField<&backend::PoolOptions::flush_delay>},
    {{.name = "durable",
      .type = ValueType::Text,
      .doc = "Directory in which a `protocol: store` pool keeps its own items on disk, and never "
             "evicts them."},
     kPoolField<&PoolConfig::durable, &DurableOptions::path>},
    {kDurableFsyncKey,
     {read_field<Pool, &PoolConfig::durable, &DurableOptions::fsync>,
      write_if_durable<&DurableOptions::fsync>}},
    {kDurableMemoryKey,
     {read_field<Pool, &PoolConfig::durable, &DurableOptions::memory_bytes>,
      write_if_durable<&DurableOptions::memory_bytes>}},
};

}  // namespace

std::span<const Key<PoolDraft>> pool_guard_keys() {
  return kGuardKeys;
}

}  // namespace kvferry::config

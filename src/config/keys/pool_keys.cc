// The table of the keys of a pool.
#include <cstdint>
#include <fmt/format.h>
#include <span>
#include <vector>

#include "config/access_reader.h"
#include "config/choices.h"
#include "config/field.h"
#include "config/keys/key_table.h"
#include "config/pools/pool_draft.h"
#include "config/pools/pool_reader.h"
#include "config/pools/pool_writer.h"
#include "config/pools/redis_reader.h"
#include "config/reader.h"
#include "config/routes/route_arguments.h"
#include "config/syntax/output_limit_text.h"
#include "config/tls_reader.h"
#include "core/base/clock.h"
#include "proxy/placement/mcrouter_hash.h"

namespace kvferry::config {
namespace {

using base::Millis;
using Pool = PoolDraft;

void read_protocol(PoolDraft& pool, const Value& value, Reader& /*reader*/) {
  backend::TopologyKind& kind = options(pool).topology.kind;
  kind = value.text == "redis_cluster"    ? backend::TopologyKind::Cluster
         : value.text == "redis_sentinel" ? backend::TopologyKind::Sentinel
                                          : backend::TopologyKind::Fixed;
  pool.protocol = kind == backend::TopologyKind::Fixed ? static_cast<PoolProtocol>(value.choice)
                                                       : PoolProtocol::Redis;
}

/// YamlForm::Everything shows even an empty list, because these lists control access to commands.
template <auto Parse, auto Member>
constexpr Binding<Pool> kCommandListField{
    parse_field<Pool, Parse, &PoolConfig::redis_clients, Member>,
    [](const PoolConfig& pool, const Writer& writer) {
      const std::vector<std::string>& names = pool.redis_clients.*Member;
      return writer.form() == YamlForm::Everything ? yaml_flow_list(names) : writer.value(names);
    }};

// The rows with kNotWritten are written as `protocol`, `db_base`, `on_down` and the entries of
// `listen`.
constexpr Key<Pool> kTwemproxyKeys[] = {
    {{.name = "listen",
      .type = ValueType::Listen,
      .doc = "Client address, or a list of addresses and [listeners](#listeners); `:::port` binds "
             "IPv4 and IPv6. Required unless a route or a ring node names the pool.",
      .origin = Origin::Twemproxy},
     {[](Pool& pool, const Value& value, Reader& reader) {
        read_listen(value, reader, pool.listeners);
      },
      [](const PoolConfig& pool, const Writer& writer) {
        return write_listen(pool.listeners, writer);
      }}},
    {{.name = "servers",
      .type = ValueType::Servers,
      .doc =
          "1 to 4096 servers or cluster seeds, or [DNS entries](../proxy.md#dns): `dns+NAME:PORT` "
          "and `dnssrv+NAME`. An [embedding program](../library.md) may add `dispatcher+NAME`. "
          "Required except with `protocol: store`, `masters` or `groups`.",
      .origin = Origin::Twemproxy},
     {read_servers, write_servers}},
    {{.name = "client_connections",
      .type = ValueType::Int,
      .most = kMillion,
      .default_text = "0",
      .doc = "Maximum clients per listener; 0 is unlimited. twemproxy ignores this setting.",
      .origin = Origin::Twemproxy},
     {[](Pool& pool, const Value& value, Reader& reader) {
        pool.max_clients = to_u32(value);
        note_client_connections(value, reader);
      },
      kNotWritten}},
    {{.name = "hash",
      .type = ValueType::Enum,
      .default_text = "fnv1a_64",
      .doc = "Key hash function. The first twelve are twemproxy's. With `ketama`, the default puts "
             "similar keys on one server, so choose `murmur` for a new pool.",
      .origin = Origin::Twemproxy,
      .choices = kHashWords,
      .scope = Scope::Hashed},
     kPlacementField<&placement::PlacementOptions::hash>},
    {{.name = "hash_tag",
      .type = ValueType::TwoBytes,
      .hint = "write the opening and the closing byte in quotes, such as \"{}\"",
      .doc = "Delimiters, such as `\"{}\"`. Only the text between their first occurrences is "
             "hashed, unless it is empty.",
      .origin = Origin::Twemproxy},
     kPlacementField<&placement::PlacementOptions::hash_tag>},
    {{.name = "distribution",
      .type = ValueType::Enum,
      .default_text = "ketama",
      .doc = "Mapping from hashes to servers. `ring_memcached` matches memcached's proxy. `ch3` "
             "and `mcrouter_crc32` match mcrouter: they follow the order of `servers`, have their "
             "own hash, and skip a key's routing prefix and hash stop.",
      .origin = Origin::Twemproxy,
      .choices = kDistributionWords,
      .scope = Scope::Hashed},
     kPlacementField<&placement::PlacementOptions::distribution>},
    {{.name = "timeout",
      .type = ValueType::Millis,
      .most = kDayMillis,
      .default_text = "1s",
      .nutcracker_default_text = "0",
      .hint = "leave the key out, or write 0, to wait forever",
      .doc = "Time from queueing a request to its reply, renewed for each part of a long reply; 0 "
             "waits forever.",
      .origin = Origin::Twemproxy},
     {[](Pool& pool, const Value& value, Reader&) {
        options(pool).timeout.reset();
        if (value.number != 0) {
          options(pool).timeout = Millis(value.number);
        }
      },
      [](const PoolConfig& pool, const Writer& writer) {
        // The documented default of nutcracker pools is "0", not "0s".
        return pool.options.timeout ? writer.value(pool.options.timeout) : yaml_plain("0");
      }}},
    {{.name = "backlog",
      .type = ValueType::Int,
      .least = 1,
      .most = 65535,
      .default_text = "512",
      .doc = "Length of the accept queue.",
      .origin = Origin::Twemproxy},
     {read_to_draft<&Pool::backlog>, kNotWritten}},
    {{.name = "tcpkeepalive",
      .type = ValueType::Bool,
      .default_text = "true",
      .nutcracker_default_text = "false",
      .doc = "TCP keepalive on client and server connections.",
      .origin = Origin::Twemproxy},
     kOptionField<&backend::PoolOptions::tcpkeepalive>},
    {{.name = "reuseport",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "With `false`, kvferry checks at start that no other process listens on the port. Its "
             "own workers always share it.",
      .origin = Origin::Twemproxy},
     {read_to_draft<&Pool::reuse_port>,
      [](const PoolConfig& pool, const Writer& writer) {
        return write_reuseport(pool.listeners, writer);
      }}},
    {{.name = "preconnect",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "kvferry connects to all servers at start, and starts even if one fails.",
      .origin = Origin::Twemproxy},
     kOptionField<&backend::PoolOptions::preconnect>},
    {{.name = "redis",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Whether clients and servers use the Redis protocol instead of memcached's.",
      .origin = Origin::Twemproxy},
     {read_to_draft<&Pool::redis>, kNotWritten}},
    {{.name = "redis_auth",
      .type = ValueType::Secret,
      .least = 1,
      .most = 512,
      .doc = "Password for both servers and clients of a Redis pool, or for the clients of a store "
             "whose listeners have `protocol: redis`.",
      .origin = Origin::Twemproxy,
      .scope = Scope::RedisClients},
     kPoolField<&PoolConfig::redis_auth>},
    {{.name = "redis_db",
      .type = ValueType::Int,
      .most = kInt32Max,
      .default_text = "0",
      .doc = "Database on the Redis servers.",
      .origin = Origin::Twemproxy},
     {[](Pool& pool, const Value& value, Reader&) { options(pool).redis.db_base = to_u32(value); },
      kNotWritten}},
    {{.name = "server_connections",
      .type = ValueType::Int,
      .least = 1,
      .most = 64,
      .default_text = "1",
      .doc = "Connections per server and worker.",
      .origin = Origin::Twemproxy,
      .twemproxy_least = 1},
     kOptionField<&backend::PoolOptions::server_connections>},
    {{.name = "auto_eject_hosts",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "`true` means `on_down: rehash`, unless `on_down` is set.",
      .origin = Origin::Twemproxy},
     {read_to_draft<&Pool::auto_eject_hosts>, kNotWritten}},
    {{.name = "server_retry_timeout",
      .type = ValueType::Millis,
      .least = 1,
      .most = kDayMillis,
      .default_text = "30s",
      .doc = "Time that a failed server receives no requests. It does not apply with the defaults "
             "of `on_down`, `on_return` and `return_hold`, or where a server "
             "[settles](../routes.md#a-server-returns).",
      .origin = Origin::Twemproxy},
     kOptionField<&backend::PoolOptions::retry_timeout>},
    {{.name = "server_failure_limit",
      .type = ValueType::Int,
      .least = 1,
      .most = kMillion,
      .default_text = "3",
      .nutcracker_default_text = "2",
      .doc = "Consecutive failures that mark a server down.",
      .origin = Origin::Twemproxy},
     kOptionField<&backend::PoolOptions::failure_limit>},
};

constexpr Key<Pool> kOurKeys[] = {
    {{.name = "dialect",
      .type = ValueType::Enum,
      .doc = "The pool's [dialect](#dialects), which sets its defaults.",
      .choices = kDialectWords},
     {kNotStored,
      [](const PoolConfig&, const Writer& writer) { return writer.value(Dialect::Kvferry); }}},
    {{.name = "protocol",
      .type = ValueType::Enum,
      .default_text = "memcache",
      .doc = "Kind of servers. `valkey` means the same as `redis`, and `store` is kvferry's own "
             "cache or durable store.",
      .choices = kProtocolWords,
      .later_choices = kLaterProtocolWords},
     {read_protocol,
      [](const PoolConfig& pool, const Writer&) { return yaml_plain(pool.protocol_word()); }}},
    {{.name = "ketama_naming",
      .type = ValueType::Enum,
      .default_text = "twemproxy",
      .doc =
          "Implementation whose ketama points kvferry reproduces, so that both can share servers.",
      .choices = kNamingWords,
      .scope = Scope::Hashed},
     kPlacementField<&placement::PlacementOptions::naming>},
    {{.name = "hash_salt",
      .type = ValueType::Text,
      .most = static_cast<std::int64_t>(placement::kSaltBytesMax),
      .doc = "Text that `ch3` and `mcrouter_crc32` append to a key before they hash it.",
      .scope = Scope::Hashed},
     kPlacementField<&placement::PlacementOptions::salt>},
    {{.name = "hash_routing_prefix",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc =
          "Whether `ch3` and `mcrouter_crc32` also hash a leading `/a/b/`. Set it if a route has "
          "already removed the routing prefix.",
      .scope = Scope::Hashed},
     kPlacementField<&placement::PlacementOptions::hashes_routing_prefix>},
    {{.name = "ch3_weights",
      .type = ValueType::List,
      .doc = "For each server, the fraction of its keys that it keeps with `ch3`.",
      .scope = Scope::Hashed},
     {[](Pool& pool, const Value& value, Reader& reader) {
        options(pool).placement.ch3_weights = read_fraction_list(value, reader);
      },
      [](const PoolConfig& pool, const Writer&) {
        return write_fractions(pool.options.placement.ch3_weights);
      }}},
    {{.name = "connect_timeout",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "1s",
      .doc = "Time limit of one connection attempt."},
     kOptionField<&backend::PoolOptions::connect_timeout>},
    {{.name = "body_timeout",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "30s",
      .doc = "kvferry closes a client that takes this long to send 16 KiB of a value above 64 KiB, "
             "or stalls in another request of that size or during a drain. Without `timeout`, it "
             "also disconnects a server that stops accepting such a value."},
     kOptionField<&backend::PoolOptions::body_timeout>},
    {{.name = "client_idle_timeout",
      .type = ValueType::Duration,
      .most = kDayMillis,
      .default_text = "0s",
      .doc = "Idle time after which a client is closed, rounded up to seconds; 0s disables it."},
     kPoolField<&PoolConfig::client_idle_timeout>},
    {{.name = "tls",
      .type = ValueType::Mapping,
      .hint =
          "write tls: {} to trust the system's CAs, or tls: {ca: FILE}; leave it out for no TLS",
      .doc = "[TLS to servers](#tls-to-servers). Listeners have their own `tls`."},
     {[](Pool& pool, const Value& value, Reader& reader) {
        read_tls(value, net::TlsRole::Client, reader, options(pool).tls);
      },
      [](const PoolConfig& pool, const Writer& writer) {
        return write_tls(pool.options.tls, writer);
      }}},
    {{.name = "cache",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Whether a Redis pool is [a cache](../proxy.md#data-and-caches), any of whose keys "
             "may vanish. A memcached pool always is one.",
      .scope = Scope::Servers,
      .lua = InLua::Accepted},
     {read_field<Pool, &PoolConfig::options, &backend::PoolOptions::is_declared_cache>,
      [](const PoolConfig& pool, const Writer& writer) {
        return pool.is_redis() ? writer.value(pool.options.is_declared_cache) : YamlValue();
      }}},
    {{.name = "on_down",
      .type = ValueType::Enum,
      .default_text = "keep",
      .hint = "for another pool write on_down: pool, and name that pool in gutter:",
      .doc = "Policy for a failed server's keys: `keep` fails them until it answers again, "
             "`next` moves them to the next server, and `pool` uses `gutter`. `rehash` "
             "redistributes all keys in a twemproxy file, and otherwise means `next`. These "
             "three are for caches: a server that returns "
             "[serves no replaced value](../routes.md#a-server-returns), unless only some proxies "
             "can reach it. "
             "`refuse`, for memcached, fails them until its health checks pass, but at least for "
             "`server_retry_timeout`.",
      .choices = kOnDownWords,
      .lua = InLua::Accepted,
      .lua_most = static_cast<std::int64_t>(backend::OnDown::Rehash)},
     {read_to_draft<&Pool::on_down>,
      write_field<Pool, &PoolConfig::options, &backend::PoolOptions::on_down>}},
    {{.name = "backoff_min",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "50ms",
      .doc = "First reconnection delay, which doubles with jitter after each failure."},
     kOptionField<&backend::PoolOptions::backoff_min>},
    {{.name = "backoff_max",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "5s",
      .doc = "Longest reconnection delay."},
     kOptionField<&backend::PoolOptions::backoff_max>},
    {{.name = "max_inflight",
      .type = ValueType::Int,
      .least = 1,
      .most = kMillion,
      .default_text = "16384",
      .doc = "Maximum outstanding requests per server connection; more are refused."},
     kOptionField<&backend::PoolOptions::max_inflight>},
    {{.name = "bulk_lanes",
      .type = ValueType::Int,
      .least = 1,
      .most = 1024,
      .default_text = "8",
      .doc = "Maximum connections for large requests, per server and worker; more requests wait."},
     kOptionField<&backend::PoolOptions::bulk_lanes>},
    {{.name = "reply_buffer",
      .type = ValueType::Bytes,
      .least = 64 << 10,
      .most = 1 << 30,
      .default_text = "1mb",
      .doc = "Bytes buffered of an out-of-order reply before back-pressure applies."},
     kOptionField<&backend::PoolOptions::reply_buffer>},
    {{.name = "max_queue_bytes",
      .type = ValueType::Bytes,
      .least = kMegabyte / 16,
      .most = 64 * kGigabyte,
      .default_text = "32mb",
      .doc = "Maximum unsent bytes per server connection; more requests are refused."},
     kOptionField<&backend::PoolOptions::max_queue_bytes>},
    {{.name = "on_partial",
      .type = ValueType::Enum,
      .default_text = "error",
      .doc = "Reply when part of a multi-key request fails: one `error`, or an error per "
             "`element`. `null` treats the failed keys as missing, also in the counts of `DEL` and "
             "`EXISTS`, unless a limit of kvferry refused them.",
      .choices = kOnPartialWords},
     kOptionField<&backend::PoolOptions::on_partial>},
    {{.name = "redis_user",
      .type = ValueType::Text,
      .most = 256,
      .doc = "User name for `server_auth` or `redis_auth` on the servers, also on memcached's.",
      .scope = Scope::Servers},
     kRedisField<&backend::RedisOptions::user>},
    {{.name = "databases",
      .type = ValueType::Int,
      .least = 1,
      .most = 1024,
      .default_text = "16",
      .nutcracker_default_text = "1",
      .doc = "Number of databases that clients may `SELECT`. A "
             "[cluster](../proxy.md#databases-in-a-cluster) defaults to 1.",
      .scope = Scope::RedisServers,
      .lua = InLua::Accepted,
      .lua_most = 65536},
     {kRedisField<&backend::RedisOptions::databases>.read,
      [](const PoolConfig& pool, const Writer& writer) {
        YamlValue written = writer.value(pool.options.redis.databases);
        written.is_required = pool.options.topology.kind == backend::TopologyKind::Cluster;
        return written;
      }}},
    {{.name = "db_base",
      .type = ValueType::Int,
      .most = kInt32Max,
      .default_text = "0",
      .doc = "Server database that clients see as database 0.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::db_base>},
    {{.name = "same_slot",
      .type = ValueType::Enum,
      .default_text = "backend",
      .doc = "The keys of an unsplit command must share a server (`backend`) or their hashed part "
             "(`strict`, which survives resharding).",
      .choices = kSameSlotWords,
      .scope = Scope::RedisServers,
      .lua = InLua::Accepted},
     kRedisField<&backend::RedisOptions::same_slot>},
    {{.name = "broadcast_timeout",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "5s",
      .doc = "Time limit of a command sent to all servers.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::broadcast_timeout>},
    {{.name = "max_merge_bytes",
      .type = ValueType::Bytes,
      .least = kMegabyte / 16,
      .most = 64 * kGigabyte,
      .default_text = "64mb",
      .doc = "Maximum size of a reply merged from several servers.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::max_merge_bytes>},
    {{.name = "max_pins",
      .type = ValueType::Int,
      .least = 1,
      .most = kMillion,
      .default_text = "4096",
      .doc = "Maximum connections reserved for `WATCH` and blocking commands, per server and "
             "worker, and likewise for subscribers; more such commands fail.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::max_pins>},
    {{.name = "max_blocked",
      .type = ValueType::Int,
      .most = kMillion,
      .default_text = "0",
      .doc = "Maximum blocked clients per server and worker; 0 means `max_pins`.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::max_blocked>},
    {{.name = "transactions",
      .type = ValueType::Enum,
      .default_text = "buffered",
      .doc = "`buffered` sends a transaction at `EXEC`. `session` forwards each command on a "
             "dedicated connection, so errors arrive at once; `off` refuses `MULTI` and `WATCH`.",
      .choices = kTransactionWords,
      .scope = Scope::RedisClients},
     kTransactionField<&TransactionConfig::mode>},
    {{.name = "txn_max_commands",
      .type = ValueType::Int,
      .least = 1,
      .most = 100 * kMillion,
      .default_text = "100000000",
      .doc = "Maximum commands per transaction. By default, only its size limits it.",
      .scope = Scope::RedisClients},
     kTransactionField<&TransactionConfig::commands_max>},
    {{.name = "txn_max_bytes",
      .type = ValueType::Bytes,
      .least = 1,
      .most = 64 * kGigabyte,
      .default_text = "64mb",
      .doc = "Maximum size of a transaction, and of a client's watched keys.",
      .scope = Scope::RedisClients},
     kTransactionField<&TransactionConfig::bytes_max>},
    {{.name = "txn_timeout",
      .type = ValueType::Duration,
      .most = kDayMillis,
      .default_text = "1m",
      .doc = "Idle time after `WATCH` or `MULTI` that aborts the transaction; 0s disables it.",
      .scope = Scope::RedisClients},
     kTransactionField<&TransactionConfig::timeout>},
    {{.name = "allow",
      .type = ValueType::List,
      .hint = "write a list such as [keys, flushall]",
      .doc = "Administrative Redis commands that all clients may run: names (`keys`), subcommands "
             "(`config|set`) or categories (`\"@dangerous\"`).",
      .scope = Scope::RedisClients},
     kCommandListField<read_open_commands, &RedisClientOptions::allow>},
    {{.name = "deny",
      .type = ValueType::List,
      .hint = "write a list such as [eval, \"@blocking\"]",
      .doc = "Redis commands refused for all users, written as in `allow`.",
      .scope = Scope::RedisClients},
     kCommandListField<read_denied_commands, &RedisClientOptions::deny>},
    {{.name = "handshake_timeout",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "10s",
      .doc = "Time that a Redis client has to log in; 0s is unlimited.",
      .scope = Scope::RedisClients},
     kClientField<&RedisClientOptions::handshake_timeout>},
    {{.name = "resp3",
      .type = ValueType::Bool,
      .default_text = "true",
      .doc = "Whether clients may use RESP3.",
      .scope = Scope::RedisClients},
     kClientField<&RedisClientOptions::has_version_three>},
    {{.name = "hello_reject",
      .type = ValueType::Enum,
      .default_text = "noproto",
      .doc = "Error for `HELLO 3` with `resp3: false`: `NOPROTO`, or unknown command. Libraries "
             "differ in which makes them fall back.",
      .choices = kHelloRejectWords,
      .scope = Scope::RedisClients},
     kClientField<&RedisClientOptions::hello_reject>},
    {{.name = "present_as",
      .type = ValueType::Enum,
      .default_text = "standalone",
      .doc = "`cluster` presents a Redis pool or the store as a Redis Cluster.",
      .choices = kPresentWords},
     {read_field<Pool, &PoolConfig::is_cluster>,
      [](const PoolConfig& pool, const Writer& writer) {
        return applies_to(Scope::RedisClients, pool.protocol) ? writer.value(pool.is_cluster)
                                                              : YamlValue();
      }}},
    {{.name = "cluster_announce",
      .type = ValueType::Listen,
      .doc = "Proxy addresses that `present_as: cluster` announces; by default the one that the "
             "client connected to."},
     kParsedField<Pool, read_announced, &PoolConfig::cluster_announce>},
    {{.name = "latency_monitors",
      .type = ValueType::Mapping,
      .doc = "Named histograms for `INFO latency`, each like `{commands: [get, mget], buckets_us: "
             "[100, 1000]}`. `all` means every command, and a leading `-` excludes one.",
      .scope = Scope::RedisServers},
     {[](Pool& pool, const Value& value, Reader& reader) {
        read_latency_monitors(value, reader, options(pool).redis.latency_monitors);
      },
      write_latency_monitors}},
    {{.name = "on_gap",
      .type = ValueType::Enum,
      .default_text = "disconnect",
      .doc = "Whether subscribers that may have missed messages stay subscribed or are closed.",
      .choices = kOnGapWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::on_gap>},
    {{.name = "subscribe_on",
      .type = ValueType::Enum,
      .default_text = "all",
      .doc = "`all` subscribes on every server. `owner` is cheaper, but misses messages that "
             "scripts and direct clients publish elsewhere.",
      .choices = kSubscribeOnWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::subscribe_on>},
    {{.name = "subscriber_connections",
      .type = ValueType::Enum,
      .default_text = "dedicated",
      .doc = "`dedicated` gives each subscriber its own server connections. With `shared`, a "
             "worker's subscribers use one, so `PUBLISH` and `PUBSUB NUMSUB` count too few.",
      .choices = kSubscriberConnectionsWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::subscriber_connections>},
    {{.name = "client_output_limit",
      .type = ValueType::Text,
      .most = 256,
      .default_text = "normal 0 0 0 pubsub 32mb 8mb 60",
      .hint = "write a class, normal or pubsub, two sizes and seconds, such as pubsub 32mb 8mb 60",
      .doc = "Limits on unread output, as in redis.conf: a class (`normal` or `pubsub`), a hard "
             "limit, a soft limit and the seconds allowed above it. 0 is unlimited.",
      .scope = Scope::RedisClients},
     {[](Pool& pool, const Value& value, Reader& reader) {
        if (const auto wrong = read_output_limits(value.text, pool.config.client_output_limits)) {
          reader.fail_value(value, "E-range",
                            fmt::format("'client_output_limit' cannot be read: {}", *wrong));
        }
      },
      [](const PoolConfig& pool, const Writer&) {
        return yaml_plain(output_limits_text(pool.client_output_limits));
      }}},
    {{.name = "error_style",
      .type = ValueType::Enum,
      .default_text = "kvferry",
      .nutcracker_default_text = "twemproxy",
      .doc = "Wording of kvferry's own errors.",
      .choices = kErrorStyleWords},
     kOptionField<&backend::PoolOptions::error_style>},
};

}  // namespace

std::span<const Key<PoolDraft>> pool_keys() {
  static const std::vector<Key<Pool>> kAll = [] {
    std::vector<Key<Pool>> all;
    for (const std::span<const Key<Pool>> table :
         {std::span<const Key<Pool>>(kTwemproxyKeys), std::span<const Key<Pool>>(kOurKeys),
          pool_command_keys(), pool_link_keys(), pool_guard_keys(), pool_topology_keys()}) {
      all.insert(all.end(), table.begin(), table.end());
    }
    return all;
  }();
  return kAll;
}

}  // namespace kvferry::config

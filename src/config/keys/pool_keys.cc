// The table of the keys of a pool.
#include <cstdint>
#include <fmt/format.h>
#include <span>
#include <vector>

#include "base/clock.h"
#include "config/access_reader.h"
#include "config/choices.h"
#include "config/field.h"
#include "config/keys/key_table.h"
#include "config/output_limit_text.h"
#include "config/pool_draft.h"
#include "config/pool_reader.h"
#include "config/pool_writer.h"
#include "config/reader.h"
#include "config/redis_reader.h"
#include "config/tls_reader.h"
#include "config/topology/topology_values.h"

namespace kvferry::config {
namespace {

using base::Millis;
using Pool = PoolDraft;

/// The full form shows an empty list too, since the lists decide who may run what.
YamlValue write_command_list(const std::vector<std::string>& names, const Writer& writer) {
  return writer.form() == YamlForm::Everything ? yaml_flow_list(names) : writer.value(names);
}

// The rows with kNotWritten are written as `protocol`, `db_base`, `on_down` and the entries of
// `listen`.
constexpr Key<Pool> kTwemproxyKeys[] = {
    {{.name = "listen",
      .type = ValueType::Listen,
      .doc =
          "Where clients connect: `host:port`, `[v6]:port`, or the path of a Unix socket with an "
          "optional octal mode (`/run/a.sock 0660`). A list of addresses, or of mappings with the "
          "keys of the table \"Listeners\", opens several. `:::port` stands for `[::]:port` and "
          "`0.0.0.0:port`, as in twemproxy. Required, "
          "unless `routes` name the pool.",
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
          "List of `host:port:weight [name]` or `/path:weight [name]`, 1 to 4096 entries. In our "
          "own dialect the weight may be left out. Names place keys, so each is used once; "
          "without a name the address counts, without its port when that is 11211. `dns+NAME:PORT` "
          "stands for every address of a name, and `dnssrv+NAME` for every target of its SRV "
          "records. In a Redis Cluster these are the seeds. Required, except with `protocol: "
          "store`, `masters` or `groups`.",
      .origin = Origin::Twemproxy},
     {[](Pool& pool, const Value& value, Reader& reader) { read_servers(value, reader, pool); },
      write_servers}},
    {{.name = "client_connections",
      .type = ValueType::Int,
      .most = kMillion,
      .default_text = "0",
      .doc = "Most clients of a listener of this pool; 0: no limit. twemproxy reads this key and "
             "ignores it.",
      .origin = Origin::Twemproxy},
     {[](Pool& pool, const Value& value, Reader& reader) {
        pool.max_clients = to_u32(value);
        note_client_connections(value, reader);
      },
      kNotWritten}},
    {{.name = "hash",
      .type = ValueType::Enum,
      .default_text = "fnv1a_64",
      .doc = "Function that turns a key into a number. The first twelve are twemproxy's.",
      .origin = Origin::Twemproxy,
      .choices = kHashWords},
     kPlacementField<&placement::PlacementOptions::hash>},
    {{.name = "hash_tag",
      .type = ValueType::TwoBytes,
      .hint = "write the opening and the closing byte in quotes, such as \"{}\"",
      .doc = "Two bytes, such as `\"{}\"`. Only what stands between the first of each in a key is "
             "hashed, if it is not empty.",
      .origin = Origin::Twemproxy},
     kPlacementField<&placement::PlacementOptions::hash_tag>},
    {{.name = "distribution",
      .type = ValueType::Enum,
      .default_text = "ketama",
      .doc = "How a hash selects a server. ketama, modula and random are twemproxy's; "
             "ring_memcached is the ring of memcached's own proxy.",
      .origin = Origin::Twemproxy,
      .choices = kDistributionWords},
     kPlacementField<&placement::PlacementOptions::distribution>},
    {{.name = "timeout",
      .type = ValueType::Millis,
      .most = kDayMillis,
      .default_text = "1s",
      .nutcracker_default_text = "0",
      .hint = "leave the key out, or write 0, to wait for ever",
      .doc = "Time from queueing a request to its reply, connecting included; each part of a long "
             "reply gets it anew. 0: wait for ever, as in twemproxy.",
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
      .doc = "Connections that the kernel keeps until they are accepted.",
      .origin = Origin::Twemproxy},
     {[](Pool& pool, const Value& value, Reader&) { pool.backlog = to_u32(value); }, kNotWritten}},
    {{.name = "tcpkeepalive",
      .type = ValueType::Bool,
      .default_text = "true",
      .nutcracker_default_text = "false",
      .doc = "TCP keepalive on the connections of clients and on those to servers.",
      .origin = Origin::Twemproxy},
     kOptionField<&backend::PoolOptions::tcpkeepalive>},
    {{.name = "reuseport",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Workers always share a port this way. false adds a check at start that no other "
             "process listens there.",
      .origin = Origin::Twemproxy},
     {[](Pool& pool, const Value& value, Reader&) { pool.reuse_port = value.flag; },
      [](const PoolConfig& pool, const Writer& writer) {
        return write_reuseport(pool.listeners, writer);
      }}},
    {{.name = "preconnect",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Connect to all servers at start. A server that does not answer does not stop the "
             "start.",
      .origin = Origin::Twemproxy},
     kOptionField<&backend::PoolOptions::preconnect>},
    {{.name = "redis",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "true: the servers, and the clients, speak the Redis protocol; false: memcached's.",
      .origin = Origin::Twemproxy},
     {[](Pool& pool, const Value& value, Reader&) { pool.redis = value.flag; }, kNotWritten}},
    {{.name = "redis_auth",
      .type = ValueType::Secret,
      .least = 1,
      .most = 512,
      .doc = "Password towards servers and from clients. Only with `redis: true`.",
      .origin = Origin::Twemproxy,
      .scope = Scope::RedisServers},
     kPoolField<&PoolConfig::redis_auth>},
    {{.name = "redis_db",
      .type = ValueType::Int,
      .most = kInt32Max,
      .default_text = "0",
      .doc = "Database on the servers of a Redis pool.",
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
      .doc = "true is `on_down: rehash`. `on_down` wins when both are given.",
      .origin = Origin::Twemproxy},
     {[](Pool& pool, const Value& value, Reader&) { pool.auto_eject_hosts = value.flag; },
      kNotWritten}},
    {{.name = "server_retry_timeout",
      .type = ValueType::Millis,
      .least = 1,
      .most = kDayMillis,
      .default_text = "30s",
      .doc = "How long a server that is down gets no requests.",
      .origin = Origin::Twemproxy},
     kOptionField<&backend::PoolOptions::retry_timeout>},
    {{.name = "server_failure_limit",
      .type = ValueType::Int,
      .least = 1,
      .most = kMillion,
      .default_text = "3",
      .nutcracker_default_text = "2",
      .doc = "Failures in a row after which a server is down.",
      .origin = Origin::Twemproxy},
     kOptionField<&backend::PoolOptions::failure_limit>},
};

constexpr Key<Pool> kOurKeys[] = {
    {{.name = "dialect",
      .type = ValueType::Enum,
      .doc = "Whose defaults the pool has. Without this key: kvferry for a pool with `protocol`, "
             "dynomite for one with a key that only Dynomite has, else nutcracker.",
      .choices = kDialectWords},
     {[](Pool&, const Value&, Reader&) {},
      [](const PoolConfig&, const Writer& writer) { return writer.value(Dialect::Kvferry); }}},
    {{.name = "protocol",
      .type = ValueType::Enum,
      .default_text = "memcache",
      .doc = "memcache: a pool of memcached servers. redis: one of Redis or Valkey servers. store: "
             "the embedded store answers, and there are no servers. redis_cluster: a Redis "
             "Cluster. redis_sentinel: Redis servers that Sentinels monitor.",
      .choices = kProtocolWords,
      .later_choices = kLaterProtocolWords},
     {read_protocol,
      [](const PoolConfig& pool, const Writer&) { return yaml_plain(pool.protocol_word()); }}},
    {{.name = "ketama_naming",
      .type = ValueType::Enum,
      .default_text = "twemproxy",
      .doc = "Which texts make the points of the ketama ring: those of twemproxy, or those of "
             "libmemcached, for rings shared with its clients.",
      .choices = kNamingWords},
     kPlacementField<&placement::PlacementOptions::naming>},
    {{.name = "connect_timeout",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "1s",
      .doc = "Time for one attempt to connect to a server."},
     kOptionField<&backend::PoolOptions::connect_timeout>},
    {{.name = "body_timeout",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "30s",
      .doc =
          "A value above 64 KiB travels on a connection of its own while it comes. A client that "
          "sends less than 16 KiB more of it in so long is closed; so is the connection to a "
          "server without `timeout` that stops taking it, and a client that falls silent in "
          "another request of that size, or in any during a drain."},
     kOptionField<&backend::PoolOptions::body_timeout>},
    {{.name = "client_idle_timeout",
      .type = ValueType::Duration,
      .most = kDayMillis,
      .default_text = "0s",
      .doc = "Closes a client that sends nothing for so long; 0s: never."},
     kPoolField<&PoolConfig::client_idle_timeout>},
    {{.name = "tls",
      .type = ValueType::Mapping,
      .doc = "The servers of this pool speak TLS; see the table \"TLS to servers\". Clients do so "
             "where an entry of `listen` has `tls`."},
     {[](Pool& pool, const Value& value, Reader& reader) {
        read_tls(value, net::TlsRole::Client, reader, options(pool).tls);
      },
      [](const PoolConfig& pool, const Writer& writer) {
        return write_tls(pool.options.tls, writer);
      }}},
    {{.name = "on_down",
      .type = ValueType::Enum,
      .default_text = "keep",
      .hint = "for another pool write on_down: pool, and its name behind gutter:",
      .doc =
          "What happens to the keys of a server that is down. keep: their requests fail. rehash: "
          "the servers that are left share all keys anew. next: each goes to the next server, and "
          "other keys stay where they are. pool: the pool that `gutter` names serves them.",
      .choices = kOnDownWords},
     {[](Pool& pool, const Value& value, Reader&) {
        pool.on_down = static_cast<backend::OnDown>(value.choice);
      },
      [](const PoolConfig& pool, const Writer& writer) {
        return writer.value(pool.options.on_down);
      }}},
    {{.name = "backoff_min",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "50ms",
      .doc = "First pause before connecting again. It doubles with each failure, with jitter."},
     kOptionField<&backend::PoolOptions::backoff_min>},
    {{.name = "backoff_max",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "5s",
      .doc = "Longest pause before connecting again."},
     kOptionField<&backend::PoolOptions::backoff_max>},
    {{.name = "max_inflight",
      .type = ValueType::Int,
      .least = 1,
      .most = kMillion,
      .default_text = "16384",
      .doc = "Requests that wait on one connection to a server. Further ones are refused at once."},
     kOptionField<&backend::PoolOptions::max_inflight>},
    {{.name = "bulk_lanes",
      .type = ValueType::Int,
      .least = 1,
      .most = 1024,
      .default_text = "8",
      .doc = "Most connections to one server, for each worker, that carry one large request each; "
             "more such requests wait for their turn."},
     kOptionField<&backend::PoolOptions::bulk_lanes>},
    {{.name = "reply_buffer",
      .type = ValueType::Bytes,
      .least = 64 << 10,
      .most = 1 << 30,
      .default_text = "1mb",
      .doc = "What is kept of a reply that came before its turn; then the server has to wait."},
     kOptionField<&backend::PoolOptions::reply_buffer>},
    {{.name = "max_queue_bytes",
      .type = ValueType::Bytes,
      .least = kMegabyte / 16,
      .most = 64 * kGigabyte,
      .default_text = "32mb",
      .doc =
          "Bytes that wait to be sent on one connection to a server. Further requests are refused "
          "at once."},
     kOptionField<&backend::PoolOptions::max_queue_bytes>},
    {{.name = "on_partial",
      .type = ValueType::Enum,
      .default_text = "error",
      .doc = "The reply to a multi-key `get` or `MGET` when some of its servers fail. error: one "
             "error for the whole request. element: an error in place of the failed keys. null: "
             "the failed keys count as misses, unless the cause is a limit of kvferry, such as a "
             "full queue; `DEL`, `EXISTS` and similar commands then count only the other keys.",
      .choices = kOnPartialWords},
     kOptionField<&backend::PoolOptions::on_partial>},
    {{.name = "redis_user",
      .type = ValueType::Text,
      .most = 256,
      .doc =
          "Name that connections to Redis servers log in with, beside `redis_auth`; without it the "
          "default user.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::user>},
    {{.name = "databases",
      .type = ValueType::Int,
      .least = 1,
      .most = 1024,
      .default_text = "16",
      .nutcracker_default_text = "1",
      .doc = "How many databases clients of a Redis pool may SELECT.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::databases>},
    {{.name = "db_base",
      .type = ValueType::Int,
      .most = kInt32Max,
      .default_text = "0",
      .doc = "Database of the servers that is database 0 of clients; further ones follow it.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::db_base>},
    {{.name = "same_slot",
      .type = ValueType::Enum,
      .default_text = "backend",
      .doc = "Which keys may stand in one command that is not split. backend: those of one server. "
             "strict: those whose hashed parts are equal, so that a further server breaks nothing.",
      .choices = kSameSlotWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::same_slot>},
    {{.name = "broadcast_timeout",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "5s",
      .doc = "How long a command that all servers are asked for may take.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::broadcast_timeout>},
    {{.name = "max_merge_bytes",
      .type = ValueType::Bytes,
      .least = kMegabyte / 16,
      .most = 64 * kGigabyte,
      .default_text = "64mb",
      .doc = "Most bytes that are kept of a reply that several servers' replies are merged to.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::max_merge_bytes>},
    {{.name = "max_pins",
      .type = ValueType::Int,
      .least = 1,
      .most = kMillion,
      .default_text = "4096",
      .doc = "Maximum number of connections to a Redis server, per worker, that are reserved for "
             "one client each. A client needs one for `WATCH` and for a blocking command such as "
             "`BLPOP`. Beyond the limit, these commands return an error.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::max_pins>},
    {{.name = "max_blocked",
      .type = ValueType::Int,
      .most = kMillion,
      .default_text = "0",
      .doc = "Clients that may wait at a Redis server, per worker; 0: as many as `max_pins`.",
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::max_blocked>},
    {{.name = "transactions",
      .type = ValueType::Enum,
      .default_text = "buffered",
      .doc =
          "Who queues what stands between MULTI and EXEC. buffered: kvferry, and the server gets "
          "it in one piece. session: the server, on a connection of the client's own, so that "
          "its errors come at once. off: MULTI and WATCH are refused.",
      .choices = kTransactionWords,
      .scope = Scope::RedisClients},
     kTransactionField<&TransactionConfig::mode>},
    {{.name = "txn_max_commands",
      .type = ValueType::Int,
      .least = 1,
      .most = 100 * kMillion,
      .default_text = "10000",
      .doc = "Most commands of one transaction.",
      .scope = Scope::RedisClients},
     kTransactionField<&TransactionConfig::commands_max>},
    {{.name = "txn_max_bytes",
      .type = ValueType::Bytes,
      .least = 1,
      .most = 64 * kGigabyte,
      .default_text = "64mb",
      .doc = "Most bytes of one transaction, and of what one client watches.",
      .scope = Scope::RedisClients},
     kTransactionField<&TransactionConfig::bytes_max>},
    {{.name = "txn_timeout",
      .type = ValueType::Duration,
      .most = kDayMillis,
      .default_text = "1m",
      .doc = "A client that says nothing for so long after WATCH or MULTI has its transaction "
             "dropped; 0s: never.",
      .scope = Scope::RedisClients},
     kTransactionField<&TransactionConfig::timeout>},
    {{.name = "allow",
      .type = ValueType::List,
      .hint = "write a list such as [keys, flushall]",
      .doc = "Commands of Redis that all clients may run here, though they are for administrators: "
             "a list of commands (`keys`), subcommands (`config|set`) and categories "
             "(`\"@dangerous\"`).",
      .scope = Scope::RedisClients},
     {[](Pool& pool, const Value& value, Reader& reader) {
        read_open_commands(value, reader, pool.config.redis_clients.allow);
      },
      [](const PoolConfig& pool, const Writer& writer) {
        return write_command_list(pool.redis_clients.allow, writer);
      }}},
    {{.name = "deny",
      .type = ValueType::List,
      .hint = "write a list such as [eval, \"@blocking\"]",
      .doc = "Commands of Redis that nobody may run here, whatever the rules of users say; a list "
             "as that of `allow`.",
      .scope = Scope::RedisClients},
     {[](Pool& pool, const Value& value, Reader& reader) {
        read_denied_commands(value, reader, pool.config.redis_clients.deny);
      },
      [](const PoolConfig& pool, const Writer& writer) {
        return write_command_list(pool.redis_clients.deny, writer);
      }}},
    {{.name = "handshake_timeout",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "10s",
      .doc = "How long a Redis client may take to log in, where it has to; then it is closed. 0s: "
             "as long as it likes.",
      .scope = Scope::RedisClients},
     kClientField<&RedisClientOptions::handshake_timeout>},
    {{.name = "resp3",
      .type = ValueType::Bool,
      .default_text = "true",
      .doc = "Whether Redis clients may speak version 3 of the protocol.",
      .scope = Scope::RedisClients},
     kClientField<&RedisClientOptions::has_version_three>},
    {{.name = "hello_reject",
      .type = ValueType::Enum,
      .default_text = "noproto",
      .doc = "What `HELLO 3` is answered with `resp3: false`. noproto: as by a server that knows "
             "version 2 only. unknown: as by one that has no HELLO. Libraries differ in what makes "
             "them go on in version 2.",
      .choices = kHelloRejectWords,
      .scope = Scope::RedisClients},
     kClientField<&RedisClientOptions::hello_reject>},
    {{.name = "present_as",
      .type = ValueType::Enum,
      .default_text = "standalone",
      .doc = "What clients of Redis see: one server, or a cluster, so that those that know only "
             "clusters can use a Redis pool or the embedded store.",
      .choices = kPresentWords},
     {read_field<Pool, &PoolConfig::is_cluster>,
      [](const PoolConfig& pool, const Writer& writer) {
        return applies_to(Scope::RedisClients, pool.protocol) ? writer.value(pool.is_cluster)
                                                              : YamlValue();
      }}},
    {{.name = "cluster_announce",
      .type = ValueType::Listen,
      .doc = "With `present_as: cluster`, the addresses of the proxies that clients are told of, "
             "`host:port` or a list. Without it each client sees the address that it has connected "
             "to."},
     {[](Pool& pool, const Value& value, Reader& reader) {
        read_announced(value, reader, pool.config.cluster_announce);
      },
      write_field<Pool, &PoolConfig::cluster_announce>}},
    {{.name = "latency_monitors",
      .type = ValueType::Mapping,
      .doc = "What `INFO latency` shows beside all commands, by name: `{commands: [get, mget], "
             "buckets_us: [100, 1000]}`. `all` stands for all commands, and a `-` takes one away.",
      .scope = Scope::RedisServers},
     {[](Pool& pool, const Value& value, Reader& reader) {
        read_latency_monitors(value, reader, options(pool).redis.latency_monitors);
      },
      write_latency_monitors}},
    {{.name = "on_gap",
      .type = ValueType::Enum,
      .default_text = "resubscribe",
      .doc = "What becomes of clients with subscriptions when their server was lost, so that they "
             "may have missed messages. resubscribe: they stay subscribed. disconnect: they are "
             "closed, so that they know.",
      .choices = kOnGapWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::on_gap>},
    {{.name = "subscribe_on",
      .type = ValueType::Enum,
      .default_text = "all",
      .doc =
          "Where a channel is subscribed. all: on every server, so that subscribers also receive "
          "what scripts and direct clients publish. owner: only on the server that `PUBLISH` "
          "sends it to, which costs less in a large pool.",
      .choices = kSubscribeOnWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::subscribe_on>},
    {{.name = "subscriber_connections",
      .type = ValueType::Enum,
      .default_text = "shared",
      .doc = "shared: the subscribers of a worker share one connection to each server. dedicated: "
             "each subscriber has its own, so that `PUBLISH` and `PUBSUB NUMSUB` count the "
             "subscribers of all proxies.",
      .choices = kSubscriberConnectionsWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::subscriber_connections>},
    {{.name = "client_output_limit",
      .type = ValueType::Text,
      .most = 256,
      .default_text = "normal 0 0 0 pubsub 32mb 8mb 60",
      .hint = "write a class, normal or pubsub, two sizes and seconds, such as pubsub 32mb 8mb 60",
      .doc = "How much a client of Redis may leave unread, as redis.conf says it: a class, a size "
             "at which it is closed, and a smaller one at which it is when it stays above it for "
             "so many seconds. pubsub: clients with subscriptions; normal: the others. 0: no "
             "limit.",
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
      .doc = "Wording of the errors that kvferry makes itself.",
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

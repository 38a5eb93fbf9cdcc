// Keys of a pool about its connections: times, retries, limits, and the health of servers.
#include "config/choices.h"
#include "config/field.h"
#include "config/keys/key_table.h"
#include "config/pools/pool_draft.h"

namespace kvferry::config {
namespace {

using Pool = PoolDraft;

constexpr Key<Pool> kLinkKeys[] = {
    {{.name = "queue_timeout",
      .type = ValueType::Duration,
      .least = 1,
      .most = kDayMillis,
      .doc = "Time that a request may wait for a connection; `timeout` by default."},
     kOptionField<&backend::PoolOptions::queue_timeout>},
    {{.name = "stall_timeout",
      .type = ValueType::Duration,
      .least = 1,
      .most = kDayMillis,
      .doc = "Time after which a connection that still owes a timed-out reply is closed. The "
             "default is three times `timeout`, at least 1s."},
     kOptionField<&backend::PoolOptions::stall_timeout>},
    {{.name = "restart_wait",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "1s",
      .doc = "Time that requests wait for a lost server, within their timeouts, before they fail "
             "fast or are [diverted](../routes.md#a-server-returns). A pool that has no listener "
             "and diverts no keys defaults to 0s. For a `failover`'s child, the default ends 250ms "
             "before `timeout`, so that no waiting write fails."},
     {read_field<Pool, &PoolConfig::options, &backend::PoolOptions::restart_wait>,
      [](const PoolConfig& pool, const Writer& writer) {
        YamlValue written = writer.value(pool.options.restart_wait);
        written.is_required = pool.listeners.empty();  // Such a pool defaults to 0s.
        return written;
      }}},
    {{.name = "idle_check",
      .type = ValueType::Duration,
      .most = kDayMillis,
      .default_text = "30s",
      .doc = "Idle time after which a connection is checked before use; 0s disables it."},
     kOptionField<&backend::PoolOptions::idle_check>},
    {{.name = "retries",
      .type = ValueType::Int,
      .most = 10,
      .default_text = "1",
      .doc = "Maximum repeats of a sent request whose connection is lost, within its `timeout`. "
             "Unsent requests always move to the next connection."},
     kOptionField<&backend::PoolOptions::retries>},
    {{.name = "retry_reads",
      .type = ValueType::Bool,
      .default_text = "true",
      .doc = "Whether reads are retried."},
     kOptionField<&backend::PoolOptions::retry_reads>},
    {{.name = "retry_writes",
      .type = ValueType::Enum,
      .default_text = "off",
      .doc = "`idempotent` also retries writes such as `set`, `del` and `hset`. A retry may "
             "overwrite a concurrent write and change the reply.",
      .choices = kRetryWritesWords},
     kOptionField<&backend::PoolOptions::retry_writes>},
    {{.name = "retry_budget",
      .type = ValueType::Int,
      .most = 100,
      .default_text = "10",
      .doc = "Percentage of a server's requests that may be retried."},
     kOptionField<&backend::PoolOptions::retry_budget>},
    {{.name = "check_interval",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "0s",
      .doc = "Interval between health checks (`PING` or `version`); 0s checks only new and failed "
             "servers, or all once a second in a pool that has replicas or diverts keys. The "
             "latter also checks four times within `restart_wait`, down to 250ms. A "
             "loading server is unhealthy."},
     kOptionField<&backend::PoolOptions::check_interval>},
    {{.name = "check_timeout",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "1s",
      .doc = "Time limit of a health check."},
     kOptionField<&backend::PoolOptions::check_timeout>},
    {{.name = "fall",
      .type = ValueType::Int,
      .least = 1,
      .most = 1000,
      .default_text = "3",
      .doc = "Consecutive failed checks that mark a server down."},
     kOptionField<&backend::PoolOptions::fall>},
    {{.name = "rise",
      .type = ValueType::Int,
      .least = 1,
      .most = 1000,
      .default_text = "2",
      .doc = "Consecutive good checks (one without `check_interval`) that restore a server after "
             "`server_retry_timeout`. That delay doubles, up to 5m, for a flapping server."},
     kOptionField<&backend::PoolOptions::rise>},
    {{.name = "return_hold",
      .type = ValueType::Duration,
      .most = kDayMillis,
      .default_text = "0s",
      .doc = "Time that a recovered server must stay healthy before use."},
     kOptionField<&backend::PoolOptions::return_hold>},
    {{.name = "on_return",
      .type = ValueType::Enum,
      .default_text = "serve",
      .doc = "`flush` empties a recovered server (`flush_all`, or `FLUSHDB` on the pool's "
             "databases) if a write of this proxy has failed there. A pool that diverts keys "
             "does that only when their log overflows. A Redis server is also emptied when `INFO` "
             "shows a new `run_id`, because it may have loaded an old snapshot.",
      .choices = kOnReturnWords},
     kOptionField<&backend::PoolOptions::on_return>},
    {{.name = "slow_client_timeout",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "10s",
      .doc = "Time after which a client that reads nothing of a large reply is closed."},
     kOptionField<&backend::PoolOptions::slow_client_timeout>},
    {{.name = "error_detail",
      .type = ValueType::Enum,
      .default_text = "pool",
      .doc = "Context in kvferry's Redis errors; `full` names the pool and the server.",
      .choices = kErrorDetailWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::error_detail>},
};

}  // namespace

std::span<const Key<PoolDraft>> pool_link_keys() {
  return kLinkKeys;
}

}  // namespace kvferry::config

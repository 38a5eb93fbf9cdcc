// Keys of a pool about its connections: times, retries, limits, and the health of servers.
#include "base/clock.h"
#include "config/choices.h"
#include "config/field.h"
#include "config/keys/key_table.h"
#include "config/pool_draft.h"

namespace kvferry::config {
namespace {

using base::Millis;
using Pool = PoolDraft;

constexpr Key<Pool> kLinkKeys[] = {
    {{.name = "queue_timeout",
      .type = ValueType::Duration,
      .least = 1,
      .most = kDayMillis,
      .doc = "How long a request may wait for a connection to its server. Without this key as long "
             "as `timeout` says."},
     kOptionField<&backend::PoolOptions::queue_timeout>},
    {{.name = "stall_timeout",
      .type = ValueType::Duration,
      .least = 1,
      .most = kDayMillis,
      .doc = "A request without an answer within `timeout` fails alone; its connection stays, and "
             "what comes late is dropped. After so long without that answer the connection is "
             "closed. Without this key after three times `timeout`, and 1s at least."},
     kOptionField<&backend::PoolOptions::stall_timeout>},
    {{.name = "restart_wait",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "1s",
      .doc = "When a server is lost, requests for it wait so long for its return, within their "
             "timeouts; from then on they are refused at once until it is back. 0s: they never "
             "wait. So it is without this key in pools without a listener, since routes know "
             "where else to ask."},
     {[](Pool& pool, const Value& value, Reader&) {
        options(pool).restart_wait = Millis(value.number);
        pool.has_restart_wait = true;
      },
      [](const PoolConfig& pool, const Writer& writer) {
        YamlValue written = writer.value(pool.options.restart_wait);
        written.is_required = pool.listeners.empty();  // Such a pool defaults to 0s.
        return written;
      }}},
    {{.name = "idle_check",
      .type = ValueType::Duration,
      .most = kDayMillis,
      .default_text = "30s",
      .doc = "A connection that was unused for so long is asked whether it is still there before a "
             "request is sent on it; 0s: never."},
     kOptionField<&backend::PoolOptions::idle_check>},
    {{.name = "retries",
      .type = ValueType::Int,
      .most = 10,
      .default_text = "1",
      .doc = "How often a request is sent again when its connection is lost before the answer, in "
             "its old order and within its `timeout`. Which ones, the next three keys say. Those "
             "that were not sent yet move to the next connection in any case."},
     kOptionField<&backend::PoolOptions::retries>},
    {{.name = "retry_reads",
      .type = ValueType::Bool,
      .default_text = "true",
      .doc = "Whether commands that change nothing are sent again."},
     kOptionField<&backend::PoolOptions::retry_reads>},
    {{.name = "retry_writes",
      .type = ValueType::Enum,
      .default_text = "off",
      .doc = "idempotent: writes that leave the same when they run twice (`set`, `del`, `hset` and "
             "the like) are sent again too. What another client has written in between is lost "
             "then, and the answer may be that of the second time.",
      .choices = kRetryWritesWords},
     kOptionField<&backend::PoolOptions::retry_writes>},
    {{.name = "retry_budget",
      .type = ValueType::Int,
      .most = 100,
      .default_text = "10",
      .doc = "Percent of the requests to a server that may be sent again, so that a server in "
             "trouble does not get twice its load."},
     kOptionField<&backend::PoolOptions::retry_budget>},
    {{.name = "check_interval",
      .type = ValueType::Duration,
      .most = kHourMillis,
      .default_text = "0s",
      .doc =
          "How often each server is asked whether it is well, by `PING` or `version`, also while "
          "nobody uses it; 0s: only while it is down. One that loads its data is not well."},
     kOptionField<&backend::PoolOptions::check_interval>},
    {{.name = "check_timeout",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "1s",
      .doc = "How long the answer may take."},
     kOptionField<&backend::PoolOptions::check_timeout>},
    {{.name = "fall",
      .type = ValueType::Int,
      .least = 1,
      .most = 1000,
      .default_text = "3",
      .doc = "Checks in a row without a good answer after which a server is down."},
     kOptionField<&backend::PoolOptions::fall>},
    {{.name = "rise",
      .type = ValueType::Int,
      .least = 1,
      .most = 1000,
      .default_text = "2",
      .doc = "Good answers in a row after which a server that is down may come back, once "
             "`server_retry_timeout` is over. That time doubles, up to 5m, for a server that falls "
             "again soon. Without `check_interval` one answer is enough."},
     kOptionField<&backend::PoolOptions::rise>},
    {{.name = "return_hold",
      .type = ValueType::Duration,
      .most = kDayMillis,
      .default_text = "0s",
      .doc = "How long a server that comes back has to be well before it gets requests."},
     kOptionField<&backend::PoolOptions::return_hold>},
    {{.name = "on_return",
      .type = ValueType::Enum,
      .default_text = "serve",
      .doc = "flush: a server that was down is emptied before it is used again, since it may hold "
             "values that have changed meanwhile: the databases of the pool by `FLUSHDB`, "
             "memcached by `flush_all`. For caches only.",
      .choices = kOnReturnWords},
     kOptionField<&backend::PoolOptions::on_return>},
    {{.name = "slow_client_timeout",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .default_text = "10s",
      .doc =
          "How long a client that does not read its reply may hold up a connection to a server."},
     kOptionField<&backend::PoolOptions::slow_client_timeout>},
    {{.name = "error_detail",
      .type = ValueType::Enum,
      .default_text = "pool",
      .doc = "What stands in brackets behind errors that clients of Redis get from kvferry: "
             "nothing, the pool, or the pool and the server.",
      .choices = kErrorDetailWords,
      .scope = Scope::RedisServers},
     kRedisField<&backend::RedisOptions::error_detail>},
};

}  // namespace

std::span<const Key<PoolDraft>> pool_link_keys() {
  return kLinkKeys;
}

}  // namespace kvferry::config

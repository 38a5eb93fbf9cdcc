#include "server/runtime/worker/worker_redis.h"

#include <algorithm>
#include <utility>

#include "core/protocol/redis_commands/script_cache.h"
#include "proxy/placement/key_hash.h"
#include "server/runtime/worker/worker_node.h"
#include "store/durable/reports.h"

namespace kvferry::runtime {

void WorkerRedis::info(const front::RespOptions& asker, const front::Reach& reach, Args names,
                       std::string& out) {
  static const std::vector<backend::LatencyMonitor> kNoMonitors;
  const pool::RedisPool* const pool = pools_.find(asker.pool);
  const std::size_t begin = out.size();
  management_.info(asker, reach,
                   pool == nullptr ? kNoMonitors : pool->options().redis.latency_monitors, names,
                   out);
  if (const durable::DurableTarget* const store = durable_.find(asker.pool)) {
    durable::add_to_info(*store->database(), begin, out);
  }
}

/// If several servers have the label, this prefers the one in the client's own pool.
void WorkerRedis::ask_backend(const front::RespOptions& asker, const front::Reach& reach,
                              std::string_view label, call::Call& call,
                              const redis::Request& request) {
  pool::RedisBackend* chosen = nullptr;
  bool is_own = false;
  pools_.for_each([&](const pool::RedisPool& pool) {
    for (const auto& backend : pool.backends()) {
      const std::string& name = backend->server().label;
      const bool is_meant = name == label || pool.options().name + "/" + name == label;
      if (is_meant && !is_own && reach.has(pool.options().name)) {
        chosen = backend.get();
        is_own = pool.options().name == asker.pool;
      }
    }
  });
  if (chosen == nullptr) {
    std::string line;
    resp::ReplyWriter(request.version, line)
        .error("ERR kvferry: there is no server '" + std::string(label) +
               "'; KVFERRY BACKENDS lists them");
    call::fail(call, line, call::not_sent(call::FailureKind::Rejected));
    return;
  }
  const std::uint32_t databases = std::max(1U, asker.databases);
  chosen->lane(request.version, std::min(request.database, databases - 1))
      .forward(call, request.bytes);
}

bool WorkerRedis::ask_pool(const front::RespOptions& asker, call::Call& call,
                           const redis::Request& request) {
  pool::RedisPool* const pool = pools_.find(asker.pool);
  if (pool != nullptr) {
    pool->send(call, request);
  }
  return pool != nullptr;
}

bool WorkerRedis::has_sole_store_server(const front::RespOptions& asker) {
  const pool::RedisPool* const pool = asker.is_ring ? pools_.find(asker.pool) : nullptr;
  return pool != nullptr && pool->shard_count() == 1;
}

void WorkerRedis::ask_store_server(const front::RespOptions& asker, call::Call& call,
                                   std::string_view request) {
  pools_.find(asker.pool)->backends().front()->lane(resp::Version::Two, 0).forward(call, request);
}

bool WorkerRedis::count_keys(const front::RespOptions& asker,
                             std::function<void(std::string_view lines)> done) {
  pool::RedisPool* const pool = pools_.find(asker.pool);
  if (pool != nullptr) {
    pool->count_keys(std::move(done));
  }
  return pool != nullptr;
}

call::Target* WorkerRedis::slow_lane(const front::RespOptions& asker) {
  const pool::RedisPool* const pool = pools_.find(asker.pool);
  return pool == nullptr ? nullptr : pool->slow_lane();
}

call::RedisLogins* WorkerRedis::logins(const front::RespOptions& asker) {
  const pool::RedisPool* const pool = pools_.find(asker.pool);
  return pool == nullptr ? nullptr : pool->logins();
}

void WorkerRedis::on_output_limit(std::string_view client, std::size_t unread_bytes) {
  if (output_limit_throttle_.allows(base::SteadyTime::clock::now())) {
    management_.log().write(
        base::LogLevel::Warning, "front",
        "closed a client whose unread output exceeds client_output_limit or memory_limit; "
        "make it read faster, or raise the limit",
        {{"client", client},
         {"unread_bytes", std::to_string(unread_bytes)},
         {"suppressed", std::to_string(output_limit_throttle_.suppressed())}});
  }
}

void WorkerRedis::warn(std::string_view client, std::string_view message) {
  management_.log().write(base::LogLevel::Warning, "front", message, {{"client", client}});
}

bool WorkerRedis::owns_key(std::string_view key) {
  const convergence::WorkerService* const service = node_.convergence_service();
  return service == nullptr || service->owns_key(key);
}

bool WorkerRedis::has_been_steady_since(base::SteadyTime time) {
  const convergence::WorkerService* const service = node_.convergence_service();
  return service == nullptr || service->has_been_steady_since(time);
}

std::shared_ptr<const std::string> WorkerRedis::find_script(std::string_view digest) {
  const convergence::WorkerService* const service = node_.convergence_service();
  const std::optional<redis::ScriptDigest> parsed = redis::ScriptDigest::parse(digest);
  return service != nullptr && parsed ? service->scripts().find(*parsed) : nullptr;
}

void WorkerRedis::keep_script(std::string_view body) {
  if (const convergence::WorkerService* const service = node_.convergence_service()) {
    service->scripts().add(body);
  }
}

std::uint16_t WorkerRedis::key_slot(std::string_view key) {
  return static_cast<std::uint16_t>(
      placement::hash_key(placement::HashKind::Crc16Slot, placement::hashed_part(key, "{}")));
}

}  // namespace kvferry::runtime

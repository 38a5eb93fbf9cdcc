#include "proxy/pool/redis/redis_keyspace.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "core/base/number_text.h"
#include "core/call/reply_callbacks.h"
#include "core/net/timer.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "proxy/pool/redis/fleet/spares.h"

namespace kvferry::pool {

namespace {

constexpr std::string_view kInfoKeyspaceRequest = "*2\r\n$4\r\nINFO\r\n$8\r\nkeyspace\r\n";
constexpr std::string_view kDatabase = "db";

/// Returns the number after `name` in `line`, or 0 if there is none.
std::uint64_t number_after(std::string_view line, std::string_view name) {
  const std::size_t at = line.find(name);
  return at == std::string_view::npos ? 0 : base::leading_number(line.substr(at + name.size()));
}

/// Sums the servers' key counts. Their calls share it, and it reports when the last has ended, or
/// earlier on a timeout.
struct KeyspaceCount {
  void tell() {
    if (hidden) {
      sums.erase(*hidden);
    }
    std::string lines = keyspace_lines(sums, db_base, databases);
    if (missing != 0) {
      lines += "servers_missing:" + std::to_string(missing) + "\r\n";
    }
    if (done != nullptr) {
      std::exchange(done, nullptr)(lines);
    }
  }
  void end_one() {
    if (--open == 0) {
      tell();
    }
  }

  std::uint32_t db_base = 0;
  std::uint32_t databases = 0;
  std::optional<std::uint32_t> hidden{};
  std::function<void(std::string_view lines)> done;  // Empty once it has been called.
  KeyspaceSums sums;
  std::size_t missing = 0;  // Servers that are not in the sums.
  std::size_t open = 1;     // Unanswered calls, plus one while sending.
  net::Timer timer{net::Timer::Callback::to<&KeyspaceCount::tell>(this)};
};

}  // namespace

void add_keyspace(std::string_view text, KeyspaceSums& sums) {
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    if (!line.starts_with(kDatabase) || line.find(":keys=") == std::string_view::npos) {
      continue;
    }
    const std::uint64_t expires = number_after(line, ",expires=");
    KeyspaceSum& sum = sums[static_cast<std::uint32_t>(number_after(line, kDatabase))];
    sum.keys += number_after(line, ":keys=");
    sum.expires += expires;
    sum.ttl_ms_sum += expires * number_after(line, ",avg_ttl=");
  }
}

std::string keyspace_lines(const KeyspaceSums& sums, std::uint32_t db_base, std::uint32_t count) {
  std::string lines;
  for (const auto& [database, sum] : sums) {
    if (database < db_base || database - db_base >= count) {
      continue;
    }
    const std::uint64_t ttl = sum.expires == 0 ? 0 : sum.ttl_ms_sum / sum.expires;
    lines += "db" + std::to_string(database - db_base) + ":keys=" + std::to_string(sum.keys) +
             ",expires=" + std::to_string(sum.expires) + ",avg_ttl=" + std::to_string(ttl) + "\r\n";
  }
  return lines;
}

void sum_keyspaces(const PoolContext& context, const KeptBackends<RedisBackend>& kept,
                   std::function<void(std::string_view lines)> done) {
  const backend::PoolOptions& options = kept.options();
  const std::vector<std::uint32_t> servers = key_holders(kept.snapshot());
  const auto count = std::make_shared<KeyspaceCount>();
  count->db_base = options.redis.db_base;
  count->databases = options.redis.databases;
  count->hidden = options.redis.version_db;
  count->done = std::move(done);
  count->missing = servers.size();
  count->open += servers.size();
  const base::SteadyTime now = context.loop.now();
  context.loop.timers().arm(count->timer, now + options.redis.broadcast_timeout);
  for (const std::uint32_t index : servers) {
    call::Call& call = call::collect_reply(
        context.calls, {.started = now}, [count](const call::WholeReply& reply) {
          if (!memcache::is_error(reply.code) && !reply.is_broken) {
            add_keyspace(reply.bytes, count->sums);
            --count->missing;
          }
          count->end_one();
        });
    call.redis_command = redis::Id::Info;
    kept.list()[index]->control_lane(resp::Version::Two).forward(call, kInfoKeyspaceRequest);
  }
  count->end_one();
}

}  // namespace kvferry::pool

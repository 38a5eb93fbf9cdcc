#include "proxy/pool/redis/redis_keyspace.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "core/base/number_text.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "proxy/pool/redis/fleet/spares.h"

namespace kvferry::pool {

using call::Call;
using call::Flow;
using call::ReplyPart;

namespace {

constexpr std::string_view kInfoKeyspaceRequest = "*2\r\n$4\r\nINFO\r\n$8\r\nkeyspace\r\n";
constexpr std::string_view kDatabase = "db";

/// The number behind `name` in `line`; 0 when there is none.
std::uint64_t number_after(std::string_view line, std::string_view name) {
  const std::size_t at = line.find(name);
  return at == std::string_view::npos ? 0 : base::leading_number(line.substr(at + name.size()));
}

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

RedisKeyspace::RedisKeyspace(const PoolContext& context, const backend::PoolOptions& options,
                             std::size_t backends, Done done)
    : context_(context),
      db_base_(options.redis.db_base),
      databases_(options.redis.databases),
      done_(std::move(done)),
      timer_(net::Timer::Callback::to<&RedisKeyspace::tell>(this)),
      missing_(backends) {}

void RedisKeyspace::start(const PoolContext& context, const Kept& kept, Done done) {
  const backend::PoolOptions& options = kept.options();
  const std::vector<std::uint32_t> servers = key_holders(kept.snapshot());
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): owns itself, see leave_if_over()
  auto* const asker = new RedisKeyspace(context, options, servers.size(), std::move(done));
  net::Loop& loop = context.loop;
  loop.timers().arm(asker->timer_, loop.now() + options.redis.broadcast_timeout);
  for (const std::uint32_t index : servers) {
    Call& call = context.calls.acquire();
    call.sink = asker;
    call.origin.started = loop.now();
    call.redis_command = redis::Id::Info;
    ++asker->left_;
    kept.list()[index]->control_lane(resp::Version::Two).forward(call, kInfoKeyspaceRequest);
  }
  asker->leave_if_over();
}

Flow RedisKeyspace::on_reply(Call& call, const ReplyPart& part) {
  std::string& reply = replies_[&call];
  reply += part.bytes;
  if (!part.is_last) {
    return Flow::Continue;
  }
  if (!memcache::is_error(part.code) && !part.is_broken) {
    add_keyspace(reply, sums_);
    --missing_;
  }
  replies_.erase(&call);
  context_.calls.release(call);
  leave_if_over();
  return Flow::Continue;
}

void RedisKeyspace::tell() {
  if (done_ == nullptr) {
    return;
  }
  std::string lines = keyspace_lines(sums_, db_base_, databases_);
  if (missing_ != 0) {
    lines += "servers_missing:" + std::to_string(missing_) + "\r\n";
  }
  std::exchange(done_, nullptr)(lines);
}

void RedisKeyspace::leave_if_over() {
  if (--left_ == 0) {
    tell();
    delete this;  // NOLINT(cppcoreguidelines-owning-memory): see start()
  }
}

}  // namespace kvferry::pool

#include "server/runtime/pools/redis_server_info.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <ranges>
#include <set>
#include <system_error>

#include "core/protocol/redis_commands/learned_commands.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"

namespace kvferry::runtime {
namespace {

constexpr base::Millis kAnswerTimeMax{5000};
/// A server that has failed is queried after this delay, which gives it time to come back.
constexpr base::Millis kLostWait{200};
/// At most this many servers are queried at once, because the control thread has few descriptors.
constexpr std::size_t kAskedMax = 8;
constexpr base::Millis kLineWait{100};
constexpr std::size_t kServerReplyBytesMax = std::size_t{64} << 20;
/// A dump without functions has only a version number and a checksum.
constexpr std::size_t kEmptyFunctionDumpBytes = 10;

/// Returns the lines of INFO that decide which commands a server has. Valkey reports the same
/// `redis_version` in all its releases.
std::string program_of(std::string_view info) {
  std::set<std::string_view> lines;  // A server lists its modules in a random order.
  while (!info.empty()) {
    const std::string_view line = info.substr(0, info.find('\n'));
    info.remove_prefix(std::min(line.size() + 1, info.size()));
    if (line.starts_with("module:") || line.substr(0, line.find(':')).ends_with("_version")) {
      lines.insert(line);
    }
  }
  return fmt::to_string(fmt::join(lines, ""));
}

}  // namespace

std::optional<ServerVersion> parse_server_version(std::string_view text) {
  ServerVersion version;
  while (true) {
    std::uint32_t number = 0;
    const char* const end = text.data() + text.size();
    // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): the end goes with it.
    const auto [stop, error] = std::from_chars(text.data(), end, number);
    if (error != std::errc{}) {
      return std::nullopt;
    }
    version.push_back(number);
    if (stop == end || *stop != '.') {
      return version;
    }
    text.remove_prefix(static_cast<std::size_t>(stop + 1 - text.data()));
  }
}

void RedisServerInfo::configure(const config::RedisClientOptions& clients) {
  if (clients == clients_ && commands_ != nullptr) {
    return;
  }
  clients_ = clients;
  refresh();
}

void RedisServerInfo::follow(const std::shared_ptr<const pool::PoolSnapshot>& snapshot) {
  const bool was_syncing = snapshot_ != nullptr && syncs_functions();
  snapshot_ = snapshot;
  std::vector<std::unique_ptr<Server>> before = std::exchange(servers_, {});
  auto unclaimed = std::exchange(by_label_, {});
  for (std::size_t i = 0; i < snapshot->options.servers.size(); ++i) {
    const std::string& label = snapshot->options.servers[i].label;
    const auto kept = unclaimed.extract(label);
    if (kept.empty()) {
      servers_.push_back(std::make_unique<Server>(*this));
      servers_.back()->label = label;
      servers_.back()->has_joined = !is_first_round_;
    } else {
      servers_.push_back(std::move(before[kept.mapped()]));
    }
    Server& server = *servers_.back();
    server.index = i;
    by_label_.emplace(label, i);
    if (snapshot->addresses[i].is_set() && !(server.address == snapshot->addresses[i])) {
      server.address = snapshot->addresses[i];
      ask_soon(server, base::Millis(0));
    } else if (syncs_functions() && !was_syncing && server.address.is_set()) {
      ask_soon(server, base::Millis(0));  // A reload has turned `sync_functions` on.
    }
  }
  for (const auto& server : before) {
    asking_ -= server != nullptr && server->inquiry != nullptr ? 1 : 0;
  }
  is_first_round_ = is_first_round_ && servers_.empty();
  lowest_ = find_lowest();  // The caller calls describe() next.
  publish_agreed_info();
  if (snapshot->redis != nullptr && !renewal_timer_.is_armed()) {
    context_.loop.timers().arm(renewal_timer_, context_.loop.now() + kRenewalInterval);
  }
}

/// Replicas often have other settings, and writes never reach them, so only primaries count.
void RedisServerInfo::publish_agreed_info() {
  std::optional<pool::InfoValues> agreed;
  for (const auto& server : servers_) {
    const std::optional<pool::InfoValues>& info = server->info;
    if (info && server->index < snapshot_->shard_count()) {
      pool::keep_agreed(agreed, *info);
    }
  }
  if (snapshot_->redis != nullptr) {
    snapshot_->redis->info.set(std::move(agreed));
  }
}

void RedisServerInfo::renew_agreed_info() {
  if (snapshot_->redis->info.take_demand()) {
    for (const auto& server : servers_) {
      // A server that is failing is asked again anyway, and one that refuses INFO is left alone.
      const bool answers = !server->version.empty() && !server->backoff.is_failing();
      if (answers && server->index < snapshot_->shard_count()) {
        ask_soon(*server, base::Millis(0));
      }
    }
  }
  context_.loop.timers().arm(renewal_timer_, context_.loop.now() + kRenewalInterval);
}

void RedisServerInfo::on_failed(const std::string& label) {
  Server* const server = find(label);
  if (server != nullptr && server->address.is_set() && !server->backoff.is_failing()) {
    ask_soon(*server, kLostWait);
  }
}

RedisServerInfo::Server* RedisServerInfo::find(const std::string& label) const {
  const auto [first, end] = by_label_.equal_range(label);
  return first == end ? nullptr : servers_[first->second].get();
}

void RedisServerInfo::describe(front::RespOptions& options) const {
  options.extra_commands = commands_;
  if (!clients_.server_version.empty()) {
    options.server_version = clients_.server_version;
    return;
  }
  if (!lowest_.empty()) {
    options.server_version.clear();
    for (const std::uint32_t number : lowest_) {
      options.server_version += options.server_version.empty() ? "" : ".";
      options.server_version += std::to_string(number);
    }
  }
}

ServerVersion RedisServerInfo::find_lowest() const {
  ServerVersion lowest;
  for (const auto& server : servers_) {
    if (!server->version.empty() && (lowest.empty() || server->version < lowest)) {
      lowest = server->version;
    }
  }
  return lowest;
}

void RedisServerInfo::compare_versions() {
  const ServerVersion lowest = find_lowest();
  if (std::exchange(lowest_, lowest) != lowest) {
    context_.on_news();
  }
}

void RedisServerInfo::wait_for(Server& server, base::Millis time) {
  context_.loop.timers().arm(server.timer, context_.loop.now() + time);
}

void RedisServerInfo::ask_soon(Server& server, base::Millis wait) {
  if (!std::exchange(server.is_due, true) && server.inquiry == nullptr) {
    wait_for(server, wait);
  }
}

void RedisServerInfo::look(Server& server) {
  if (asking_ >= kAskedMax) {
    wait_for(server, kLineWait);
    return;
  }
  ++asking_;
  server.is_due = false;
  ask(server, server, {{"INFO"}},
      [this, &server](std::string_view reply) { on_info(server, reply); });
}

void RedisServerInfo::ask(Server& server, const Server& target,
                          std::initializer_list<Command> commands, Outcome outcome) {
  using backend::CommandConnection;
  const backend::PoolOptions& options = snapshot_->options;
  std::string request;
  for (const Command& words : commands) {
    resp::append_request({words.begin(), words.size()}, request);
  }
  server.outcome = std::move(outcome);
  server.inquiry = std::make_unique<CommandConnection>(
      context_.loop,
      CommandConnection::Setup{
          .on_failure = CommandConnection::OnFailure::to<&Server::on_failure>(&server),
          .timeout = kAnswerTimeMax,
          .input_bytes_max = kServerReplyBytesMax});
  server.inquiry->connect({target.address, snapshot_->tls_of(target.index),
                           options.servers[target.index].host,
                           backend::redis_greeting(snapshot_->login_of(target.index),
                                                   resp::Version::Two, options.redis.db_base)});
  server.inquiry->send(request);
  server.inquiry->expect(commands.size(), {}, [&server](backend::Replies replies) {
    std::string bytes;
    for (const std::string_view reply : replies.all) {
      bytes += reply;
    }
    std::exchange(server.outcome, nullptr)(bytes);
  });
}

void RedisServerInfo::rest(Server& server) {
  server.inquiry.reset();
  --asking_;
  if (server.is_due) {
    wait_for(server, kLostWait);
  } else if (server.backoff.is_failing()) {
    wait_for(server, server.backoff.wait(backend::next_random(random_state_)));
  } else if (syncs_functions()) {
    wait_for(server, kRound);
  } else if (!server.version.empty()) {
    wait_for(server, kSlowRound);
  }
}

void RedisServerInfo::on_info(Server& server, std::string_view reply) {
  if (reply.empty()) {
    server.has_joined = true;  // It comes up later than the others, so it may lack functions.
    server.backoff.on_failure(backend::next_random(random_state_));
    rest(server);
    return;
  }
  server.backoff.on_success();
  if (context_.on_mode) {
    const std::string_view mode = resp::info_field(reply, "redis_mode");
    context_.on_mode(server.label, mode.empty() ? resp::info_field(reply, "server_mode") : mode);
  }
  const std::string run_id(resp::info_field(reply, "run_id"));
  const auto version = parse_server_version(resp::info_field(reply, "redis_version"));
  const bool is_restarted = !server.run_id.empty() && server.run_id != run_id;
  const bool is_new = server.run_id.empty();
  server.run_id = run_id;
  if (const std::uint64_t run = backend::run_of(reply);
      run != 0 && snapshot_->options.on_return == backend::OnReturn::Flush) {
    snapshot_->health[server.index]->admits_run(run);  // The workers may have no connection yet.
  }
  server.has_functions = is_new ? !server.has_joined : server.has_functions && !is_restarted;
  if (!version) {
    rest(server);  // The server may refuse INFO, which does not make it unhealthy.
    return;
  }
  server.info.emplace();
  for (std::size_t i = 0; i < pool::kAgreedFields.size(); ++i) {
    (*server.info)[i] = resp::info_field(reply, pool::kAgreedFields[i].name);
  }
  publish_agreed_info();
  server.version = *version;
  compare_versions();
  server.program = {*version, program_of(reply)};
  if (!learned_.try_emplace(server.program).second) {
    copy_functions(server);
    return;
  }
  ask(server, server, {{"COMMAND"}},
      [this, &server](std::string_view list) { learn_commands(server, list); });
}

void RedisServerInfo::learn_commands(Server& server, std::string_view reply) {
  std::vector<redis::CommandDefinition> commands;
  if (!reply.empty() && redis::read_command_reply(reply, commands)) {
    context_.log.write(base::LogLevel::Info, "pool", "learned the commands of a server",
                       {{"pool", snapshot_->options.name},
                        {"backend", server.label},
                        {"unknown_so_far", std::to_string(commands.size())}});
    const bool is_news = !commands.empty();
    learned_[server.program] = std::move(commands);
    refresh();
    if (is_news) {
      context_.on_news();
    }
  } else {
    learned_.erase(server.program);  // Another server with this program may answer.
  }
  copy_functions(server);
}

bool RedisServerInfo::needs_functions(const Server& server) const {
  const bool is_primary = server.index < snapshot_->shard_count() ||
                          std::ranges::count(snapshot_->spares, server.index) != 0;
  return syncs_functions() && !server.has_functions && is_primary;
}

/// Copies the functions that `to` lacks from another server, and then ends the queries to it.
void RedisServerInfo::copy_functions(Server& to) {
  if (!needs_functions(to)) {
    rest(to);
    return;
  }
  to.sources.clear();
  to.has_missed_source = false;
  for (const bool has_functions : {true, false}) {
    for (const auto& server : servers_) {
      if (server.get() != &to && server->has_functions == has_functions) {
        to.sources.push_back(server->label);
      }
    }
  }
  ask_next_source(to);
}

void RedisServerInfo::ask_next_source(Server& to) {
  while (!to.sources.empty()) {
    std::string label = std::move(to.sources.front());
    to.sources.pop_front();
    if (const Server* const from = find(label)) {
      // INFO on the same connection shows that the source has not restarted before its dump.
      ask(to, *from, {{"INFO", "server"}, {"FUNCTION", "DUMP"}},
          [this, &to, source = std::move(label)](std::string_view replies) {
            on_dump(to, source, replies);
          });
      return;
    }
  }
  // If all sources answered, no server has functions. Otherwise the next round tries again.
  to.has_functions = !to.has_missed_source;
  rest(to);
}

void RedisServerInfo::on_dump(Server& to, const std::string& source, std::string_view replies) {
  Server* const from = find(source);
  resp::ReplyCursor cursor(replies);
  std::string_view info;
  std::string_view dump;
  if (from == nullptr || !cursor.text(info) || !cursor.text(dump)) {
    to.has_missed_source = true;
  } else if (from->has_functions && from->run_id != resp::info_field(info, "run_id")) {
    from->has_functions = false;
    ask_soon(*from, base::Millis(0));
    to.sources.push_back(source);
  } else if (dump.size() > kEmptyFunctionDumpBytes) {
    restore_functions(to, dump);
    return;
  }
  ask_next_source(to);
}

void RedisServerInfo::restore_functions(Server& to, std::string_view dump) {
  ask(to, to, {{"FUNCTION", "RESTORE", dump, "REPLACE"}}, [this, &to](std::string_view reply) {
    to.has_functions = reply == "+OK\r\n";
    if (to.has_functions) {
      if (snapshot_->redis != nullptr) {
        snapshot_->redis->counts.add(pool::RedisEvent::FunctionsCopied);
      }
      context_.log.write(base::LogLevel::Notice, "pool", "gave a server the functions of others",
                         {{"pool", snapshot_->options.name}, {"backend", to.label}});
    }
    rest(to);
  });
}

std::vector<redis::CommandDefinition> RedisServerInfo::definitions() const {
  std::vector<redis::CommandDefinition> all = clients_.commands;
  // Later versions come first, because their definitions take precedence.
  for (const auto& [program, commands] : std::views::reverse(learned_)) {
    all.insert(all.end(), commands.begin(), commands.end());
  }
  return all;
}

/// Rebuilds the list of commands.
void RedisServerInfo::refresh() {
  commands_ = std::make_shared<const redis::ExtraCommands>(context_.extra_table, definitions());
}

}  // namespace kvferry::runtime

#include "runtime/pools/redis_server_info.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <ranges>
#include <system_error>

#include "protocol/redis_commands/learned_commands.h"
#include "protocol/resp/reply_cursor.h"
#include "protocol/resp/request_writer.h"

namespace kvferry::runtime {
namespace {

constexpr base::Millis kAnswerTimeMax{5000};
/// A server that was lost is asked after this: it may need a moment.
constexpr base::Millis kLostWait{200};
/// So many are asked at once; control has few descriptors to spare.
constexpr std::size_t kAskedMax = 8;
constexpr base::Millis kLineWait{100};

std::string request_of(std::initializer_list<std::string_view> words) {
  std::string bytes;
  resp::append_request(std::span(words.begin(), words.size()), bytes);
  return bytes;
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

std::string_view info_field(std::string_view reply, std::string_view name) {
  for (std::size_t at = reply.find(name); at != std::string_view::npos;
       at = reply.find(name, at + 1)) {
    const std::string_view rest = reply.substr(at + name.size());
    if (at > 0 && reply[at - 1] == '\n' && rest.starts_with(':')) {
      return rest.substr(1, std::min(rest.find('\r'), rest.size()) - 1);
    }
  }
  return {};
}

void RedisServerInfo::configure(const config::RedisClientOptions& clients) {
  if (clients == clients_ && commands_ != nullptr) {
    return;
  }
  clients_ = clients;
  refresh();
}

void RedisServerInfo::follow(const std::shared_ptr<const pool::PoolSnapshot>& snapshot) {
  snapshot_ = snapshot;
  std::vector<std::unique_ptr<Server>> before = std::exchange(servers_, {});
  for (std::size_t i = 0; i < snapshot->options.servers.size(); ++i) {
    const std::string& label = snapshot->options.servers[i].label;
    const auto kept = std::ranges::find_if(
        before, [&](const auto& server) { return server != nullptr && server->label == label; });
    if (kept == before.end()) {
      servers_.push_back(std::make_unique<Server>(*this));
      servers_.back()->label = label;
      servers_.back()->has_joined = !is_first_round_;
    } else {
      servers_.push_back(std::move(*kept));
    }
    Server& server = *servers_.back();
    server.index = i;
    if (snapshot->addresses[i].is_set() && !(server.address == snapshot->addresses[i])) {
      server.address = snapshot->addresses[i];
      ask_soon(server, base::Millis(0));
    }
  }
  for (const auto& server : before) {
    asking_ -= server != nullptr && server->inquiry != nullptr ? 1 : 0;
  }
  is_first_round_ = is_first_round_ && servers_.empty();
  lowest_ = find_lowest();  // Whoever calls this asks describe() next.
}

void RedisServerInfo::on_failed(const std::string& label) {
  for (const auto& server : servers_) {
    if (server->label == label && server->address.is_set() && !server->backoff.is_failing()) {
      ask_soon(*server, kLostWait);
    }
  }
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
  ask(server, request_of({"INFO", "server"}), 1,
      [this, &server](const std::vector<std::string>& replies) { on_info(server, replies); });
}

void RedisServerInfo::ask(Server& server, std::string_view requests, std::size_t count,
                          backend::RedisInquiry::Outcome outcome) {
  server.inquiry =
      std::make_unique<backend::RedisInquiry>(context_.loop, kAnswerTimeMax, std::move(outcome));
  server.inquiry->start({.options = snapshot_->options,
                         .address = server.address,
                         .tls = snapshot_->tls,
                         .host = snapshot_->options.servers[server.index].host},
                        requests, count);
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
  }
}

void RedisServerInfo::on_info(Server& server, const std::vector<std::string>& replies) {
  if (replies.empty()) {
    server.has_joined = true;  // It comes later than others.
    server.backoff.on_failure(backend::next_random(random_state_));
    rest(server);
    return;
  }
  server.backoff.on_success();
  if (context_.on_mode) {
    const std::string_view mode = info_field(replies.front(), "redis_mode");
    context_.on_mode(server.label,
                     mode.empty() ? info_field(replies.front(), "server_mode") : mode);
  }
  const std::string run_id(info_field(replies.front(), "run_id"));
  const auto version = parse_server_version(info_field(replies.front(), "redis_version"));
  const bool is_restarted = !server.run_id.empty() && server.run_id != run_id;
  const bool is_new = server.run_id.empty();
  server.run_id = run_id;
  server.has_functions = is_new ? !server.has_joined : server.has_functions && !is_restarted;
  if (!version) {
    rest(server);  // It may not be asked; it is no worse a server for that.
    return;
  }
  server.version = *version;
  compare_versions();
  if (!learned_.try_emplace(*version).second) {
    copy_functions(server);
    return;
  }
  ask(server, request_of({"COMMAND"}), 1,
      [this, &server](const std::vector<std::string>& told) { learn_commands(server, told); });
}

void RedisServerInfo::learn_commands(Server& server, const std::vector<std::string>& replies) {
  std::vector<redis::CommandDefinition> commands;
  if (!replies.empty() && redis::read_command_reply(replies.front(), commands)) {
    context_.log.write(base::LogLevel::Info, "pool", "learned the commands of a server",
                       {{"pool", snapshot_->options.name},
                        {"backend", server.label},
                        {"unknown_so_far", std::to_string(commands.size())}});
    const bool is_news = !commands.empty();
    learned_[server.version] = std::move(commands);
    refresh();
    if (is_news) {
      context_.on_news();
    }
  } else {
    learned_.erase(server.version);  // Another server may tell.
  }
  copy_functions(server);
}

/// Ends the questions to `to`, once it has the functions that it lacks.
void RedisServerInfo::copy_functions(Server& to) {
  const auto from = std::ranges::find_if(
      servers_, [&](const auto& server) { return server.get() != &to && server->has_functions; });
  // A replica gets its functions from its primary.
  const bool is_primary = to.index < snapshot_->shard_count();
  if (!syncs_functions() || to.has_functions || !is_primary || from == servers_.end()) {
    rest(to);
    return;
  }
  // The other one may be asked for something itself now: this is the inquiry of `to`.
  to.inquiry = std::make_unique<backend::RedisInquiry>(
      context_.loop, kAnswerTimeMax, [this, &to](const std::vector<std::string>& replies) {
        resp::ReplyCursor reply(replies.empty() ? std::string_view() : replies.front());
        std::string_view dump;
        if (reply.text(dump)) {
          restore_functions(to, std::string(dump));
        } else {
          rest(to);
        }
      });
  to.inquiry->start({.options = snapshot_->options,
                     .address = (*from)->address,
                     .tls = snapshot_->tls,
                     .host = snapshot_->options.servers[(*from)->index].host},
                    request_of({"FUNCTION", "DUMP"}), 1);
}

void RedisServerInfo::restore_functions(Server& to, const std::string& dump) {
  ask(to, request_of({"FUNCTION", "RESTORE", dump, "REPLACE"}), 1,
      [this, &to](const std::vector<std::string>& replies) {
        to.has_functions = !replies.empty() && replies.front() == "+OK\r\n";
        if (to.has_functions) {
          if (snapshot_->redis != nullptr) {
            snapshot_->redis->counts.add(pool::RedisEvent::FunctionsCopied);
          }
          context_.log.write(base::LogLevel::Notice, "pool",
                             "gave a server the functions of others",
                             {{"pool", snapshot_->options.name}, {"backend", to.label}});
        }
        rest(to);
      });
}

/// Makes the list of commands anew.
void RedisServerInfo::refresh() {
  std::vector<redis::CommandDefinition> all = clients_.commands;
  // Of several versions the latest knows best.
  for (const auto& [version, commands] : std::views::reverse(learned_)) {
    all.insert(all.end(), commands.begin(), commands.end());
  }
  commands_ = std::make_shared<const redis::ExtraCommands>(context_.shelf, all);
}

}  // namespace kvferry::runtime

// The commands that describe or configure the Redis server that kvferry appears to be: INFO,
// CONFIG, COMMAND, ROLE, TIME, PING, ECHO and the HELP subcommands.
#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <string>
#include <utility>
#include <vector>

#include "core/base/printable.h"
#include "core/protocol/redis_commands/command_help.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_replies.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/words.h"
#include "proxy/front/redis/commands/resp_config_get.h"
#include "proxy/front/redis/commands/resp_handlers.h"
#include "proxy/front/redis/commands/resp_info_command.h"
#include "proxy/front/redis/console.h"
#include "proxy/front/redis/redis_host.h"

namespace kvferry::front {

using resp::ReplyWriter;

namespace {

void ping(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  if (args.size() > 2) {
    reply.error("ERR wrong number of arguments for 'ping' command");
  } else if (context.version == resp::Version::Two && context.is_subscribed) {
    reply.array(2);
    reply.bulk("pong");
    reply.bulk(args.size() == 2 ? args[1] : std::string_view());
  } else if (args.size() == 2) {
    reply.bulk(args[1]);
  } else {
    reply.simple("PONG");
  }
}

void echo(const CommandContext& /*context*/, CommandArgs args, ReplyWriter& reply) {
  reply.bulk(args[1]);
}

void server_time(const CommandContext& /*context*/, CommandArgs /*args*/, ReplyWriter& reply) {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const auto micros = std::chrono::duration_cast<base::Micros>(now).count();
  reply.array(2);
  reply.bulk(std::to_string(micros / 1'000'000));
  reply.bulk(std::to_string(micros % 1'000'000));
}

void server_role(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  if (const std::optional<ShownPrimary>& primary = context.options.replica_of) {
    reply.array(5);
    reply.bulk("slave");
    reply.bulk(primary->host);
    reply.integer(primary->port);
    reply.bulk(primary->port == 0 ? "connect" : "connected");
    reply.integer(0);
    return;
  }
  reply.array(3);
  reply.bulk("master");
  reply.integer(0);
  reply.array(0);
}

/// Answers the HELP subcommand of any command.
void subcommand_help(const CommandContext& /*context*/, CommandArgs args, ReplyWriter& reply) {
  redis::compose_help(*redis::find_command(args[0]), reply);
}

void command_info(const CommandContext& /*context*/, CommandArgs args, ReplyWriter& reply) {
  redis::compose_command_reply(args, {}, reply);
}

std::string to_lower_case(std::string_view word) {
  std::string text(word);
  std::ranges::transform(text, text.begin(), resp::small_letter);
  return text;
}

constexpr std::size_t kEventClassesMax = 32;

/// Some programs ignore this refusal, and then wait for notifications that never come.
void warn_of_refused_events(const CommandContext& context, const RedisHost::Settings& changes,
                            std::string_view error) {
  for (const auto& [name, value] : changes) {
    if (name == "notify-keyspace-events" && context.options.store_db_base && !error.empty() &&
        !context.worker.console->has_logged_events.exchange(true)) {
      context.worker.redis_host->warn(
          context.connection.local_address(),
          fmt::format("a client's CONFIG SET of notify-keyspace-events was refused, so it may miss "
                      "changes; "
                      "add the line 'notify-keyspace-events {}' to every node's managed_config or "
                      "redis.conf",
                      base::printable(value.substr(0, kEventClassesMax))));
    }
  }
}

void config_set(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  if (args.size() % 2 != 0 || context.worker.redis_host == nullptr) {
    reply.error("ERR syntax error");
    return;
  }
  RedisHost::Settings changes;
  for (std::size_t i = 2; i < args.size(); i += 2) {
    std::string name = to_lower_case(args[i]);
    const auto is_same = [&](const auto& change) { return change.first == name; };
    if (std::ranges::any_of(changes, is_same)) {
      reply.error(fmt::format(
          "ERR CONFIG SET failed (possibly related to argument '{}') - duplicate parameter", name));
      return;
    }
    changes.emplace_back(std::move(name), args[i + 1]);
  }
  const std::string error = context.worker.redis_host->change_settings(context.options, changes);
  warn_of_refused_events(context, changes, error);
  if (error.empty()) {
    reply.simple("OK");
  } else {
    reply.error(error);
  }
}

void config_reset(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  if (context.worker.redis_host != nullptr) {
    context.worker.redis_host->reset_statistics();
  }
  reply.simple("OK");
}

void config_rewrite(const CommandContext& /*context*/, CommandArgs /*args*/, ReplyWriter& reply) {
  reply.error(
      "ERR kvferry: CONFIG REWRITE is not supported, so edit the configuration file; changes made "
      "with CONFIG SET last until the next reload");
}

constexpr CommandHandler kServerHandlers[] = {
    {redis::Id::ClientHelp, subcommand_help, HookAccess::Allowed},
    {redis::Id::ClusterHelp, subcommand_help, HookAccess::Allowed},
    {redis::Id::Command, command_info, HookAccess::Allowed},
    {redis::Id::CommandCount, command_info, HookAccess::Allowed},
    {redis::Id::CommandDocs, command_info, HookAccess::Allowed},
    {redis::Id::CommandGetkeys, command_info, HookAccess::Allowed},
    {redis::Id::CommandGetkeysandflags, command_info, HookAccess::Allowed},
    {redis::Id::CommandHelp, command_info},
    {redis::Id::CommandInfo, command_info, HookAccess::Allowed},
    {redis::Id::CommandList, command_info, HookAccess::Allowed},
    {redis::Id::ConfigGet, answer_config_get, HookAccess::Allowed},
    {redis::Id::ConfigHelp, subcommand_help, HookAccess::Allowed},
    {redis::Id::ConfigResetstat, config_reset, HookAccess::Allowed},
    {redis::Id::ConfigRewrite, config_rewrite, HookAccess::Allowed},
    {redis::Id::ConfigSet, config_set, HookAccess::Allowed},
    {redis::Id::Echo, echo, HookAccess::Allowed},
    {redis::Id::FunctionHelp, subcommand_help, HookAccess::Allowed},
    {redis::Id::Info, answer_info},
    {redis::Id::KvferryHelp, subcommand_help, HookAccess::Allowed},
    {redis::Id::LatencyHelp, subcommand_help, HookAccess::Allowed},
    {redis::Id::MemoryHelp, subcommand_help, HookAccess::Allowed},
    {redis::Id::ModuleHelp, subcommand_help, HookAccess::Allowed},
    {redis::Id::ObjectHelp, subcommand_help, HookAccess::Allowed},
    {redis::Id::Ping, ping, HookAccess::Allowed},
    {redis::Id::PubsubHelp, subcommand_help, HookAccess::Allowed},
    {redis::Id::Role, server_role, HookAccess::Allowed},
    {redis::Id::ScriptHelp, subcommand_help, HookAccess::Allowed},
    {redis::Id::SlowlogHelp, subcommand_help, HookAccess::Allowed},
    {redis::Id::Time, server_time, HookAccess::Allowed},
    {redis::Id::XgroupHelp, subcommand_help, HookAccess::Allowed},
    {redis::Id::XinfoHelp, subcommand_help, HookAccess::Allowed},
};

}  // namespace

std::span<const CommandHandler> server_handlers() {
  return kServerHandlers;
}

}  // namespace kvferry::front
